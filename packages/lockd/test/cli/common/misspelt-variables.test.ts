import { expect, test } from 'vitest';
import { misspeltVariables } from '../../../src/cli/common/settings.ts';

const SETTINGS = ['name', 'data-dir', 'endpoints', 'election-timeout', 'client-token', 'client-token-file', 'tls-ca'];

test.each([
  ['LOCKD_DATADIR', 'LOCKD_DATA_DIR'],
  ['lockd_data_dir', 'LOCKD_DATA_DIR'],
  ['LOCKD_ENDPOINT', 'LOCKD_ENDPOINTS'],
  ['LOCKD_ELECTION_TIMEOUT_MS', 'LOCKD_ELECTION_TIMEOUT'],
  ['LOCKD_CLIENT_TOKENS', 'LOCKD_CLIENT_TOKEN'],
  ['LOCKD_CLIENT_TOKEN_FILES', 'LOCKD_CLIENT_TOKEN_FILE'],
  ['LOCKD_TLS_CA_FILE', 'LOCKD_TLS_CA'],
])('the CLI reports the environment variable %s as a misspelling of the variable %s', (variable, meant) => {
  expect(misspeltVariables({ [variable]: 'x' }, SETTINGS)).toEqual([{ variable, meant }]);
  expect(misspeltVariables({ [variable]: 'x', [meant]: 'y' }, SETTINGS)).toEqual([]);
});

test('the CLI does not report environment variables of Kubernetes, other commands or the user as misspelled settings', () => {
  const others = ['LOCKD_SERVICE_HOST', 'LOCKD_PORT', 'LOCKD_PORT_7101_TCP', 'LOCKD_WAIT', 'LOCKD_NAMESPACE', 'NAMES'];
  expect(misspeltVariables(Object.fromEntries(others.map((name) => [name, 'x'])), SETTINGS)).toEqual([]);
});
