import { variableName } from '@lockd/client/protocol';

export interface MisspeltVariable {
  readonly variable: string;
  /** The variable that is probably meant. */
  readonly meant: string;
}

/**
 * Finds variables that have no effect, and differ from those of `settings` only in capitals, underlines or an ending such as `S`, `MS` or `FILE`. Others that begin
 * with LOCKD_ may be the user's own, or come from Kubernetes.
 */
export function misspeltVariables(environment: NodeJS.ProcessEnv, settings: readonly string[]): MisspeltVariable[] {
  // The longest first: LOCKD_CLIENT_TOKEN_FILES means the files, and not the token.
  const known = settings.map(variableName).toSorted((one, other) => other.length - one.length);
  return Object.keys(environment).flatMap((variable) => {
    if (!/^lockd/i.test(variable) || known.includes(variable)) return [];
    const near = known.filter((name) => stemOf(name) === stemOf(variable));
    const meant = near.find((name) => lettersOf(variable).startsWith(lettersOf(name))) ?? near[0];
    // Whoever has both knows the right one, and the other may be for something else.
    return meant === undefined || environment[meant] !== undefined ? [] : [{ variable, meant }];
  });
}

function lettersOf(variable: string): string {
  return variable.toUpperCase().replace(/[^A-Z]/g, '');
}

function stemOf(variable: string): string {
  return lettersOf(variable).replace(/(?:FILE|PATH|LIST|MS)?S?$/, '');
}
