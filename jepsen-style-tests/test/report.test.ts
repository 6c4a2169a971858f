import { Script } from 'node:vm';
import { describe, expect, test } from 'vitest';
import type { Failure, Verdict } from '../src/checker/verdict.ts';
import { renderReport } from '../src/report/report.ts';
import { sampleRun } from './support/sample-run.ts';

describe('the HTML report', () => {
  const page = renderReport(sampleRun(600, 30, { isBroken: true }));

  test('the Jepsen-style HTML report is a single page without external resources', () => {
    expect(page).not.toMatch(/(?:src|href)\s*=\s*["']?(?:https?:)?\/\//);
    expect(page).not.toMatch(/@import|url\(/);
    expect(page.match(/<script/g)).toHaveLength(2);
  });

  test('the Jepsen-style HTML report shows the result, seed and command, and a counterexample as both a chart and text', () => {
    expect(page).toContain('FAILED');
    expect(page).toContain('20261123');
    expect(page).toContain('npm run jepsen -- --seconds 30 --nodes 3 --seed 20261123');
    expect(page).toContain('had exclusive:1 at the same time');
    expect(page).toContain('<svg class="window"');
  });

  test('the Jepsen-style HTML report lists failures first, and uses the same time origin in its text and its chart', () => {
    expect(page.indexOf('What went wrong')).toBeLessThan(page.indexOf('<h2>Verdicts'));
    const data = JSON.parse(/id="data">([\s\S]*?)<\/script>/.exec(page)?.[1] ?? '') as { holds: number[][] };
    const token = /had exclusive:1 at the same time[\s\S]*?got exclusive:1 with token (\d+), between ([\d.]+) s/.exec(
      page,
    );
    const hold = data.holds.find((each) => each[5] === Number(token?.[1]));
    expect(hold?.[2]).toBeCloseTo(Number(token?.[2]) * 1000, 0);
  });

  test('the Jepsen-style HTML report shows the first violation of each check, and collapses the others', () => {
    const run = sampleRun(60, 10, { isBroken: true });
    const [verdict] = run.verdicts.filter(({ outcome }) => outcome === 'fail');
    const failures = Array.from({ length: 3 }, () => verdict?.failures[0] as Failure);
    const folded = renderReport({ ...run, verdicts: [{ ...(verdict as Verdict), failures }] });
    expect(folded.match(/<article class="failure">/g)).toHaveLength(3);
    expect(folded.indexOf('2 more of')).toBeGreaterThan(folded.indexOf('<article class="failure">'));
  });

  test('the Jepsen-style HTML report names the bug that was deliberately injected into the nodes', () => {
    const run = sampleRun(60, 10, { isBroken: true });
    const planted = renderReport({ ...run, options: { ...run.options, planted: 'lease-cut-short' } });
    expect(planted).toContain(
      'A bug was planted in the nodes, to see whether this run finds it: <b>lease-cut-short</b>',
    );
    expect(page).not.toContain('planted in the nodes');
  });

  test('the script and JSON data embedded in the Jepsen-style HTML report are syntactically valid', () => {
    const scripts = [...page.matchAll(/<script(?: type="application\/json" id="data")?>([\s\S]*?)<\/script>/g)].map(
      (match) => match[1] as string,
    );
    const data = JSON.parse(scripts[0] as string) as { holds: unknown[]; nodes: unknown[] };
    expect(data.holds.length).toBeGreaterThan(500);
    expect(data.nodes).toHaveLength(3);
    expect(() => new Script(scripts[1] as string)).not.toThrow();
  });

  test('the Jepsen-style HTML report escapes HTML in lock names and in the command line', () => {
    const run = sampleRun(60, 10, { isBroken: false });
    const evil = '</script><script>alert(1)</script>';
    const lines = run.collector.lines.map((line) => ({ ...line, key: evil }));
    const broken = renderReport({ ...run, command: evil, collector: { ...run.collector, lines } });
    expect(broken).not.toContain(evil);
  });

  test('the Jepsen-style HTML report for 100,000 operations is smaller than 15 MB', {
    tags: 'full',
    timeout: 240_000,
  }, () => {
    const large = renderReport({ ...sampleRun(45_000, 600, { isBroken: false }), verdicts: [] });
    expect(large.length).toBeLessThan(15e6);
  });
});
