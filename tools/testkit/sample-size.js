export function sampleSize(full) {
  if (process.env.QUICK_TESTS === '1') return Math.ceil(full / 5);
  return process.env.FULL_TESTS === '1' ? full : Math.ceil(full / 2);
}
