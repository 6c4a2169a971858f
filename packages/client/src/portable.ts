/** `@lockd/client/portable`: unpublished like `node/index.ts`, but without I/O, so the dashboard can load it too. */

export {
  clientUrlProblem,
  type Endpoints,
  hostProblem,
  passwordIn,
  readEndpoints,
  urlProblem,
  webSocketUrl,
} from './settings/client-urls.ts';
export { type Duration, durationHint, durationMs, monthsHint } from './settings/durations.ts';
export {
  addressFailure,
  allowedBeside,
  expandEndpoints,
  isDnsEndpoint,
  oneAtATime,
  SECRET_SERVER_NAME,
  tlsProblem,
  withoutSecrets,
} from './settings/endpoints.ts';
export { fileFailure } from './settings/file-failure.ts';
export { type HttpHeaders, headersProblem, readHeaders, upgradeProblem } from './settings/http.ts';
export { type JsonValue, parseJsonc } from './settings/jsonc.ts';
export { listed, parseSettings, settingIn, variableName, withoutQuotes } from './settings/settings-file.ts';
export { type TokenLine, tokenLinesIn, tokensIn } from './settings/tokens.ts';
export { metadataWords, printable, printableJson, shortened } from './support/printable.ts';
export { lockdCommand, shellWord } from './support/shell-word.ts';
export { thrownText } from './support/thrown.ts';
export { warn, warnOnce } from './warnings/warn.ts';
export type { WarningCode } from './warnings/warning-codes.ts';
