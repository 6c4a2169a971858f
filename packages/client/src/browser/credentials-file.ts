/** Always throws, because browsers cannot read files. Node uses src/node/credentials-file.ts instead. */
export function credentialsIn(_path: string): () => string {
  throw new Error('browsers cannot read files: use `credentials`');
}
