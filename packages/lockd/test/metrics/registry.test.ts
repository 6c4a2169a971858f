import { expect, test } from 'vitest';
import { MetricsRegistry } from '../../src/metrics/registry.ts';

test('Prometheus series of one metric share one HELP and TYPE header, even if they are not declared together', () => {
  const metrics = new MetricsRegistry();
  metrics.counter('a_total', 'A.', { op: 'x' }).add(2);
  metrics.gauge('b', 'B.', () => Number.POSITIVE_INFINITY);
  metrics.counter('a_total', 'A.', { op: 'y' }).add();
  expect(metrics.render()).toBe(
    '# HELP a_total A.\n# TYPE a_total counter\na_total{op="x"} 2\na_total{op="y"} 1\n# HELP b B.\n# TYPE b gauge\nb +Inf\n',
  );
  expect(metrics.describe().map(({ name }) => name)).toEqual(['a_total', 'b']);
});

test('a gauge is read at each scrape, and its label values are escaped', () => {
  const metrics = new MetricsRegistry();
  let value = 0;
  metrics.gauge('lag', 'Lag.', () => [{ labels: { peer: 'a"\\\n' }, value: ++value }]);
  metrics.render();
  expect(metrics.render()).toContain('lag{peer="a\\"\\\\\\n"} 2\n');
});

test('histogram buckets are cumulative and include their upper bound', () => {
  const metrics = new MetricsRegistry();
  const histogram = metrics.histogram('t', 'T.', [1, 5], { op: 'x' });
  histogram.observe(1);
  histogram.observe(2, 3);
  histogram.observe(100);
  expect(metrics.render().split('\n').slice(1, -1)).toEqual([
    '# TYPE t histogram',
    't_bucket{op="x",le="1"} 1',
    't_bucket{op="x",le="5"} 4',
    't_bucket{op="x",le="+Inf"} 5',
    't_sum{op="x"} 107',
    't_count{op="x"} 5',
  ]);
});

test('duplicate, conflicting and unsorted metric declarations throw', () => {
  const metrics = new MetricsRegistry();
  metrics.counter('a', 'A.');
  expect(() => metrics.counter('a', 'A.')).toThrow(/declared once/);
  expect(() => metrics.histogram('a', 'A.', [1], { op: 'x' })).toThrow(/one type/);
  expect(() => metrics.histogram('b', 'B.', [2, 1])).toThrow(/ascend/);
});
