export function sampleSize(full) {
  return process.env.QUICK_TESTS === '1' ? Math.ceil(full / 5) : full;
}
