import type { EnvironmentSettings } from '../client/target.ts';
import { fileFailure } from '../settings/file-failure.ts';
import { readHeaders } from '../settings/http.ts';
import { parseSettings, settingIn, variableName } from '../settings/settings-file.ts';
import { takesSecretVariable } from './secret.ts';
import { readTextFile } from './text-file.ts';
import { tlsInFiles } from './tls-files.ts';

/**
 * Reads the CLI's environment variables, then the file named by LOCKD_CONFIG. Empty variables count as unset. Throws if
 * a file cannot be read.
 */
export function settingsOfEnvironment(): EnvironmentSettings {
  const path = process.env['LOCKD_CONFIG'] || undefined;
  const settings = path === undefined ? {} : read('LOCKD_CONFIG', path, parseSettings);
  const inVariable = (name: string): string | undefined => settingIn(process.env, name) || undefined;
  const inFile = (name: string): string | undefined => {
    const value = settings[name];
    const text = Array.isArray(value) ? value.join(name === 'header' ? '\n' : ',') : value;
    return typeof text === 'number' ? String(text) : typeof text === 'string' && text !== '' ? text : undefined;
  };
  const text = (name: string): string | undefined => inVariable(name) ?? inFile(name);
  const [ca, cert, key] = ['tls-ca', 'tls-cert', 'tls-key'].map(text);
  const endpoints = text('endpoints');
  const credentials = credentialsBy(inVariable) ?? credentialsBy(inFile);
  const tls =
    (ca ?? cert ?? key) === undefined
      ? undefined
      : tlsInFiles({ ca, cert, key }, { labelOf: (part) => variableName(`tls-${part}`), isStrict: false });
  const isSecretMeant = (credentials ?? tls) === undefined && takesSecretVariable(endpoints ?? '');
  const secretVariable = isSecretMeant ? inVariable('secret') : undefined;
  const header = readHeaders(text('header') ?? '');
  if ('problem' in header) throw new Error(`LOCKD_HEADER: ${header.problem}`);
  return {
    endpoints,
    clusterId: text('cluster-id'),
    ...credentials,
    tls,
    headers: text('header') === undefined ? undefined : header.headers,
    secret: inFile('secret') === undefined ? secretVariable : text('secret'),
    isSecretVariable: inFile('secret') === undefined,
  };
}

function credentialsBy(
  find: (name: string) => string | undefined,
): Pick<EnvironmentSettings, 'credentials' | 'credentialsFile'> | undefined {
  const credentials = find('credentials');
  if (credentials !== undefined) return { credentials };
  const credentialsFile = find('credentials-file');
  return credentialsFile === undefined ? undefined : { credentialsFile };
}

function read<Content>(variable: string, path: string, parse: (text: string) => Content): Content {
  try {
    return parse(readTextFile(path));
  } catch (error) {
    throw new Error(`${variable} ${fileFailure(path, error)}`, { cause: error });
  }
}
