const TOKEN =
  /[\t\n\r ]*(?:([{}[\],:])|("(?:[ !#-[\]-\uffff]|\\(?:["\\/bfnrt]|u[\da-fA-F]{4}))*")|(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.+-]))/y;

/** Returns the offset of the first JSON syntax error in `text`. */
export function endOfJson(text: string): number {
  /** The closing brackets that are still missing. */
  const open: string[] = [];
  let state: 'value' | 'first value' | 'key' | 'first key' | 'colon' | 'comma' = 'value';
  let end = 0;
  TOKEN.lastIndex = 0;
  for (let token = TOKEN.exec(text); token !== null; token = TOKEN.exec(text)) {
    const [, mark = 'value', string] = token;
    const isClosing = (mark === '}' || mark === ']') && mark === open.at(-1);
    const isValue = state === 'value' || state === 'first value';
    if (isClosing && (state === 'comma' || state.startsWith('first'))) {
      open.pop();
      state = 'comma';
    } else if (isValue && (mark === '{' || mark === '[')) {
      open.push(mark === '{' ? '}' : ']');
      state = mark === '{' ? 'first key' : 'first value';
    } else if (isValue && mark === 'value') state = 'comma';
    else if (state.endsWith('key') && string !== undefined) state = 'colon';
    else if (state === 'colon' && mark === ':') state = 'value';
    else if (state === 'comma' && mark === ',' && open.length > 0) state = open.at(-1) === '}' ? 'key' : 'value';
    else break;
    end = TOKEN.lastIndex;
  }
  return end + (/^[\t\n\r ]*/.exec(text.slice(end))?.[0].length ?? 0);
}
