import { describe, expect, it } from 'vitest';
import { parsePeers } from '../../../src/embed/discovery/peers.ts';
import { matchesSelector } from '../../../src/embed/kubernetes/selector.ts';

const parse = (given: unknown) => parsePeers(given, undefined, { peers: '`peers`', port: '`port`' }).peers;

describe("peers: 'kubernetes:SELECTOR'", () => {
  it.each([
    ['kubernetes:app=shop', 'app=shop'],
    [' Kubernetes: tier == web , app=shop ', 'app=shop,tier=web'],
    ['kubernetes:app in (shop),app=shop', 'app=shop'],
    ['kubernetes:App_Name  in (shop)', 'App_Name=shop'],
    [
      'kubernetes:app.kubernetes.io/name in (b, a),track notin(x,canary)',
      'app.kubernetes.io/name in (a,b),track notin (canary,x)',
    ],
    ['kubernetes:lockd,!job-name,env!=test', '!job-name,env!=test,lockd'],
  ])('the peers value %s is normalized to the label selector %s', (given, selector) => {
    expect(parse(given)).toEqual({ type: 'kubernetes', selector });
    expect(parse(`kubernetes:${selector}`)).toEqual({ type: 'kubernetes', selector });
  });

  it.each([
    ['kubernetes:', 'expected a label selector'],
    ['kubernetes:my app=shop', 'expected LABEL=VALUE'],
    ['kubernetes:my app in (shop)', 'expected LABEL=VALUE'],
    ['kubernetes:app in (shop) tier', 'expected LABEL=VALUE'],
    ['kubernetes:Example.com/app=shop', 'expected LABEL=VALUE'],
    ['kubernetes:/app=shop', 'expected LABEL=VALUE'],
    ['kubernetes:app=', 'expected LABEL=VALUE'],
    ['kubernetes:app=shop,', 'expected LABEL=VALUE'],
    ['kubernetes:app: shop', 'expected LABEL=VALUE'],
    ['kubernetes:app=$(APP)', 'expected LABEL=VALUE'],
    ['kubernetes:app=shop&limit=1', 'expected LABEL=VALUE'],
    ['kubernetes:app=shop:7101', 'has no port'],
    ['kubernetes:app!=shop', 'must require a label'],
    ['kubernetes:app=shop,pod-template-hash=5d4f', 'differs between revisions'],
    ['kubernetes:controller-revision-hash=5d4f', 'differs between revisions'],
    ['kubernetes:rollouts-pod-template-hash=5d4f', 'differs between revisions'],
    ['kubernetes:statefulset.kubernetes.io/pod-name=shop-0', 'differs between revisions'],
    ['k8s:app=shop', "write 'kubernetes:SELECTOR'"],
    [['kubernetes:app=shop'], 'cannot be part of a list'],
  ])('the invalid Kubernetes peers value %s is rejected with an explanation', (given, message) => {
    expect(() => parse(given)).toThrow(message);
  });

  it('the peers value kubernetes:8000 is parsed as a host and a port, not as a label selector', () => {
    expect(parse('kubernetes:8000,other')).toMatchObject({ addresses: [{ host: 'kubernetes', port: 8000 }, {}] });
  });
});

it('a label selector of more than 1,024 characters is rejected', () => {
  expect(() => parse(`kubernetes:${'a,'.repeat(512)}a`)).toThrow('longer than 1024');
});

it.each([
  ['app=shop', true],
  ['app=web', false],
  ['app in (shop,web),tier', true],
  ['app,!tier', false],
  ['app,tier!=front', false],
  ['app,zone!=a', true],
  ['app,tier notin (back,db)', true],
  ['app,constructor', false],
  ['app,!zone', true],
])('the selector %s matches the labels app=shop and tier=front: %s', (selector, isMatch) => {
  expect(matchesSelector(selector, { app: 'shop', tier: 'front' })).toBe(isMatch);
});
