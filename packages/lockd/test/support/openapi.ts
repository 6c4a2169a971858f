import { readFileSync } from 'node:fs';
import { Validator } from '@seriousme/openapi-schema-validator';
import { Ajv2020 } from 'ajv/dist/2020.js';

interface Content {
  readonly content: { readonly 'application/json': { readonly schema: object } };
}
interface Operation {
  readonly requestBody?: Content;
  readonly responses: Readonly<Record<string, Content | undefined>>;
}
type Paths = Readonly<Record<string, Readonly<Record<string, Operation | undefined>> | undefined>>;

const validator = new Validator();
/** Whether docs/openapi.yaml conforms to the OpenAPI specification. */
export const conformance = await validator.validate(
  readFileSync(new URL('../../../../docs/openapi.yaml', import.meta.url), 'utf8'),
);

/**
 * A `JSON.stringify` replacer that makes the OpenAPI schemas stricter. It forbids additional fields, so that every new
 * field gets documented. It also limits an integer without a format to 32 bits, as generated clients do.
 */
function closed(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if ('type' in value && value.type === 'integer' && !('format' in value)) return { maximum: 2 ** 31 - 1, ...value };
  return 'properties' in value ? { additionalProperties: false, ...value } : value;
}

export const paths = JSON.parse(JSON.stringify(validator.resolveRefs()['paths'], closed)) as Paths;
const ajv = new Ajv2020({ validateFormats: false, allowUnionTypes: true });

function problemOf({ content }: Content, value: unknown): string | undefined {
  return ajv.validate(content['application/json'].schema, value) ? undefined : JSON.stringify(ajv.errors);
}

/** Returns how a response differs from the OpenAPI file, or undefined. Other paths and methods are not checked. */
export function responseProblem(method: string, path: string, status: number, body: unknown): string | undefined {
  const operation = paths[path]?.[method.toLowerCase()];
  if (operation === undefined) return undefined;
  const response = operation.responses[status];
  return response === undefined ? `status ${status} is not documented` : problemOf(response, body);
}

export function isDocumentedBody(path: string, body: unknown): boolean {
  return problemOf(paths[path]?.['post']?.requestBody as Content, body) === undefined;
}
