/** Formats a count with its noun, like `1 lock` or `2 locks`. */
export function counted(count: number, singular: string, plural: string = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : plural}`;
}
