export function sampleSize(full) {
  if (process.env.QUICK_TESTS === '1') return Math.ceil(full / 5);
  return process.env.FULL_TESTS === '1' ? full : Math.ceil(full / 2);
}

export function firstUnlessFull(cases) {
  return process.env.FULL_TESTS === '1' ? cases : cases.slice(0, 1);
}
