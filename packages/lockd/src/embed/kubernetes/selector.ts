/** Label selectors, in the syntax of `kubectl --selector`. */

/**
 * Labels that differ between the pods of one application. A selector with one of them would split the application into
 * several clusters.
 */
const REVISION_LABEL =
  /(^|[/-])(pod-template-hash|revision-hash|pod-template-generation)$|^serving\.knative\.dev\/revision(UID)?$|^statefulset\.kubernetes\.io\/pod-name$|^apps\.kubernetes\.io\/pod-index$/;

const NAME = /^[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?$/;
const PREFIX = /^(?=.{1,253}$)[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$/;
/** A comma outside parentheses. */
const SEPARATOR = /,(?![^(]*\))/;
const MAX_LENGTH = 1024;
const EXAMPLE = 'such as kubernetes:lockd-cluster=shop';

interface Requirement {
  readonly key: string;
  readonly isNegated: boolean;
  /** The values to match. Undefined if only the presence of the label counts. */
  readonly values: readonly string[] | undefined;
}

/** Returns the canonical form, in which order, spaces and the choice between `=`, `==` and `in` make no difference. */
export function parseSelector(text: string): { readonly selector: string } | { readonly problem: string } {
  if (text.trim() === '') return { problem: `expected a label selector, ${EXAMPLE}` };
  if (text.length > MAX_LENGTH) return { problem: `the label selector is longer than ${MAX_LENGTH} characters` };
  const requirements: Requirement[] = [];
  for (const part of text.split(SEPARATOR)) {
    const requirement = parseRequirement(part.trim());
    if (requirement === undefined || !isValid(requirement))
      return {
        problem: /:\d+\s*$/.test(part)
          ? 'a label selector has no port: set the port separately'
          : `expected LABEL=VALUE or another label selector of kubectl, ${EXAMPLE}`,
      };
    if (REVISION_LABEL.test(requirement.key))
      return {
        problem: `the label ${requirement.key} differs between revisions or pods of one application, which would not share their locks. Use a label that all its pods have`,
      };
    requirements.push(requirement);
  }
  if (requirements.every(({ isNegated }) => isNegated))
    return { problem: `the selector must require a label that only this application's pods have, ${EXAMPLE}` };
  return { selector: [...new Set(requirements.map(format))].sort().join() };
}

/** Whether labels match a selector that `parseSelector` has returned. */
export function matchesSelector(selector: string, labels: Readonly<Record<string, string>>): boolean {
  return selector.split(SEPARATOR).every((part) => {
    const { key, isNegated, values } = parseRequirement(part) as Requirement;
    const hasValue = Object.hasOwn(labels, key) && (values?.includes(labels[key] as string) ?? true);
    return hasValue !== isNegated;
  });
}

function parseRequirement(text: string): Requirement | undefined {
  const [, not, present] = /^(!?)\s*([^\s=!]+)$/.exec(text) ?? [];
  if (present !== undefined) return { key: present, isNegated: not === '!', values: undefined };
  const [, key, operator, values] =
    /^([^\s=!]+)\s*(==?|!=)([^,]*)$/.exec(text) ?? /^(\S+)\s+(in|notin)\s*\((.*)\)$/.exec(text) ?? [];
  if (key === undefined || values === undefined) return undefined;
  const isNegated = operator === '!=' || operator === 'notin';
  return { key, isNegated, values: [...new Set(values.split(',').map((value) => value.trim()))].sort() };
}

/**
 * Checks the syntax of a label's key and values. Kubernetes allows an empty value, but it is rejected here, because it
 * probably comes from an unset variable.
 */
function isValid({ key, values = [] }: Requirement): boolean {
  const slash = key.indexOf('/');
  const hasValidPrefix = slash < 0 || PREFIX.test(key.slice(0, slash));
  return hasValidPrefix && [key.slice(slash + 1), ...values].every((name) => NAME.test(name));
}

function format({ key, isNegated, values }: Requirement): string {
  if (values === undefined) return isNegated ? `!${key}` : key;
  if (values.length === 1) return `${key}${isNegated ? '!=' : '='}${values.join()}`;
  return `${key} ${isNegated ? 'notin' : 'in'} (${values.join()})`;
}
