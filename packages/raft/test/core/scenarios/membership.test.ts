/** Tests membership changes: joint consensus, learners, removed leaders, and nodes with stale configurations. */
import { describe, expect, test } from 'vitest';
import type { ConfigurationChange } from '../../../src/core/configuration.ts';
import { logIndex, nodeId, term } from '../../../src/core/ids.ts';
import { configurationOf } from '../../../src/core/membership.ts';
import { CoreCluster } from '../../../src/testing/core-cluster.ts';

const add = (name: string): ConfigurationChange => ({ type: 'add-voter', node: nodeId(name) });
const learn = (name: string): ConfigurationChange => ({ type: 'add-learner', node: nodeId(name) });
const remove = (name: string): ConfigurationChange => ({ type: 'remove', node: nodeId(name) });

function change(cluster: CoreCluster, ...changes: ConfigurationChange[]): void {
  const result = cluster.leader!.node.proposeConfiguration(changes, cluster.nowMs);
  if (result.type === 'refused') throw new Error(result.reason);
  cluster.run();
}

const configurationAt = (cluster: CoreCluster, name: string) => cluster.member(name).node.status().configuration;

describe('single membership changes', () => {
  test('a membership change gets the index after a command that was proposed in the same turn', () => {
    const cluster = new CoreCluster(['a', 'b']);
    cluster.addEmpty('c');
    cluster.elect('a');
    const leader = cluster.member('a');
    const { lastIndex } = leader.node.status();
    leader.propose(['x'], cluster.nowMs);
    expect(leader.node.proposeConfiguration([learn('c')], cluster.nowMs)).toMatchObject({ firstIndex: lastIndex + 2 });
    cluster.advance(300);
    expect(cluster.member('c').appliedCommands()).toEqual(['x']);
  });

  test('a learner receives the log, and counts toward the quorum only after its promotion', () => {
    const cluster = new CoreCluster(['a', 'b']);
    cluster.addEmpty('c');
    cluster.elect('a');
    cluster.propose('a', 'x');
    change(cluster, learn('c'));
    cluster.advance(300);
    expect(cluster.member('c').node.status().role).toBe('learner');
    expect(cluster.member('c').appliedCommands()).toEqual(['x']);
    cluster.isolate('b');
    cluster.member('a').propose(['y'], cluster.nowMs);
    cluster.advance(50);
    expect(cluster.member('a').appliedCommands()).toEqual(['x']);
    cluster.heal();
    cluster.advance(300);
    change(cluster, add('c'));
    cluster.advance(300);
    cluster.isolate('b');
    cluster.propose('a', 'z');
    cluster.advance(10);
    expect(cluster.member('c').appliedCommands()).toEqual(['x', 'y', 'z']);
    expect(cluster.member('c').node.status().role).toBe('follower');
  });

  test('a membership change is refused before the first entry of the term commits, and while another is pending (known bug 25)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c', 'd']);
    cluster.run();
    cluster.lose = (message) => message.type === 'append-response';
    cluster.member('a').step({ type: 'campaign' }, 0);
    cluster.run();
    const { node } = cluster.member('a');
    expect(node.status().role).toBe('leader');
    expect(node.proposeConfiguration([remove('d')], 0)).toMatchObject({ reason: 'not-ready' });
    cluster.lose = () => false;
    cluster.advance(200);
    cluster.slowApplies.add('a');
    expect(node.proposeConfiguration([remove('d')], cluster.nowMs)).toMatchObject({ type: 'accepted' });
    cluster.run();
    expect(node.proposeConfiguration([remove('c')], cluster.nowMs)).toMatchObject({ reason: 'change-pending' });
  });

  test('if an old and a new leader each remove a member, only the new leader’s removal takes effect (known bug 25)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c', 'd']);
    cluster.elect('a');
    // The isolated leader a proposes to remove d, which reaches nobody. Another node is elected and removes a.
    cluster.isolate('a');
    cluster.member('a').node.proposeConfiguration([remove('d')], cluster.nowMs);
    cluster.advance(1_500);
    const second = cluster.leader!;
    expect(second.id).not.toBe('a');
    change(cluster, remove('a'));
    cluster.heal();
    cluster.advance(2_000);
    expect(configurationAt(cluster, second.id).voters).toEqual(['b', 'c', 'd']);
    expect(cluster.leader?.id).not.toBe('a');
  });

  test('a configuration takes effect when its entry is applied, not before', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.slowApplies.add('b');
    change(cluster, remove('c'));
    cluster.advance(10);
    expect(configurationAt(cluster, 'a').voters).toEqual(['a', 'b']);
    expect(configurationAt(cluster, 'b').voters).toEqual(['a', 'b', 'c']);
    // A node with a change that is committed and not applied does not campaign.
    cluster.member('b').step({ type: 'campaign' }, cluster.nowMs);
    cluster.run();
    expect(cluster.member('b').node.status().role).toBe('follower');
  });
});

describe('joint consensus (§6)', () => {
  test('a joint consensus change replaces two of three voters at once, and the joint configuration ends automatically', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.addEmpty('d');
    cluster.addEmpty('e');
    cluster.elect('a');
    change(cluster, add('d'), add('e'), remove('b'), remove('c'));
    cluster.advance(500);
    expect(configurationAt(cluster, 'a')).toEqual(configurationOf(['a', 'd', 'e'].map(nodeId)));
    cluster.crash('b');
    cluster.crash('c');
    cluster.propose('a', 'x');
    cluster.advance(10);
    for (const name of ['d', 'e']) expect(cluster.member(name).appliedCommands()).toEqual(['x']);
  });

  test('a joint configuration needs both majorities for commits, reads and elections', () => {
    const cluster = new CoreCluster(['a', 'b', 'c', 'd', 'e'], {
      configuration: { ...configurationOf(['a', 'b', 'c'].map(nodeId)), outgoing: ['a', 'd', 'e'].map(nodeId) },
    });
    cluster.elect('a');
    cluster.partition(['a', 'b', 'c'], ['d', 'e']);
    cluster.member('a').propose(['x'], cluster.nowMs);
    cluster.member('a').node.requestRead(cluster.nowMs);
    cluster.run();
    expect(cluster.member('a').appliedCommands()).toEqual([]);
    expect(cluster.member('a').reads).toEqual([]);
    cluster.advance(3_000);
    expect(cluster.leader).toBeUndefined();
    cluster.heal();
    cluster.advance(3_000);
    cluster.propose(cluster.leader!.id, 'y');
    change(cluster);
    cluster.advance(100);
    expect(configurationAt(cluster, cluster.leader!.id)).toMatchObject({ voters: ['a', 'b', 'c'], outgoing: [] });
  });

  test('a demoted voter keeps its vote until the joint configuration ends', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    for (const name of ['d', 'e']) cluster.addEmpty(name);
    cluster.elect('a');
    cluster.lose = ({ to }) => to === 'd' || to === 'e';
    change(cluster, add('d'), add('e'), learn('c'));
    expect(configurationAt(cluster, 'a')).toMatchObject({
      voters: ['a', 'b', 'd', 'e'],
      outgoing: ['a', 'b', 'c'],
      learnersNext: ['c'],
    });
    expect(cluster.member('c').node.status().role).toBe('follower');
    cluster.lose = () => false;
    cluster.advance(500);
    expect(configurationAt(cluster, 'c')).toMatchObject({
      voters: ['a', 'b', 'd', 'e'],
      outgoing: [],
      learners: ['c'],
      learnersNext: [],
    });
    expect(cluster.member('c').node.status().role).toBe('learner');
  });

  test('the next leader completes a joint consensus change if the first leader crashes during it', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.addEmpty('d');
    cluster.elect('a');
    cluster.slowApplies.add('a');
    change(cluster, add('d'), remove('c'));
    cluster.crash('a');
    cluster.slowApplies.clear();
    cluster.advance(5_000);
    cluster.restart('a');
    cluster.advance(3_000);
    expect(configurationAt(cluster, cluster.leader!.id)).toMatchObject({ voters: ['a', 'b', 'd'], outgoing: [] });
  });
});

describe('removal', () => {
  test('a leader that removes itself steps down after the others have applied the change (known bug 28)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    change(cluster, remove('a'));
    cluster.advance(10);
    expect(cluster.member('a').node.status()).toMatchObject({ role: 'learner', leader: undefined });
    for (const name of ['b', 'c']) expect(configurationAt(cluster, name).voters).toEqual(['b', 'c']);
    // Shut down the removed leader. The two remaining voters must not need it.
    cluster.crash('a');
    cluster.advance(1_500);
    cluster.propose(cluster.leader!.id, 'x');
    expect(cluster.leader!.appliedCommands()).toEqual(['x']);
  });

  test.each([
    ['one voter', [learn('a')], ['b', 'c']],
    ['all voters', [learn('a'), learn('b'), learn('c'), add('d')], ['d']],
  ])(
    'a leader that is demoted to learner (in a membership change of %s) transfers leadership without an election timeout',
    (_, changes, voters) => {
      const cluster = new CoreCluster(['a', 'b', 'c']);
      cluster.addEmpty('d');
      cluster.elect('a');
      change(cluster, learn('d'));
      cluster.advance(300);
      change(cluster, ...changes);
      cluster.advance(10);
      expect(voters).toContain(cluster.leader?.id);
      expect(cluster.member('a').node.status()).toMatchObject({ role: 'learner', leader: cluster.leader?.id });
    },
  );

  test('a leader that is demoted to learner steps down even if no voter takes over', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.lose = ({ type }) => type === 'timeout-now';
    change(cluster, learn('a'));
    cluster.advance(10);
    expect(cluster.leader).toBeUndefined();
  });

  test('in a two-node cluster, a read that waits for the follower’s heartbeat response completes once that follower is removed', () => {
    const cluster = new CoreCluster(['a', 'b']);
    cluster.elect('a');
    cluster.lose = ({ type }) => type === 'heartbeat-response';
    const { node, reads } = cluster.member('a');
    node.requestRead(cluster.nowMs);
    cluster.run();
    expect(reads).toEqual([]);
    change(cluster, remove('b'));
    expect(reads).toHaveLength(1);
  });

  test('a removed node that is reachable applies its own removal', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    change(cluster, remove('c'));
    cluster.advance(10);
    expect(configurationAt(cluster, 'c').voters).toEqual(['a', 'b']);
    expect(cluster.member('c').node.status().role).toBe('learner');
  });

  test('a removed node that missed its removal does not disrupt the leader (known bug 28)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c', 'd']);
    cluster.elect('a');
    cluster.isolate('d');
    change(cluster, remove('d'));
    cluster.advance(200);
    cluster.heal();
    const inTerm = cluster.leader!.node.status().term;
    cluster.advance(10_000);
    expect(cluster.leader?.id).toBe('a');
    expect(cluster.leader?.node.status().term).toBe(inTerm);
  });

  test('once a membership change is confirmed, any majority of the new voters can commit without the old ones', () => {
    for (const survivors of [
      ['b', 'c'],
      ['a', 'c'],
      ['a', 'b'],
    ]) {
      const cluster = new CoreCluster(['a', 'b', 'c', 'd']);
      cluster.elect('a');
      // Drop the empty appends that only carry the commit index, so that only entries arrive.
      cluster.lose = (message) => message.type === 'append-request' && message.runs.length === 0;
      change(cluster, remove('d'));
      cluster.advance(20);
      cluster.lose = () => false;
      for (const name of ['a', 'b', 'c', 'd']) cluster.crash(name);
      for (const name of survivors) cluster.restart(name);
      cluster.advance(3_000);
      cluster.propose(cluster.leader!.id, 'x');
      expect(cluster.leader!.appliedCommands()).toEqual(['x']);
    }
  });

  test('a quorum of the new voters can elect a leader after a membership change whose previous configuration was compacted', () => {
    for (const isRestarted of [false, true]) {
      const cluster = new CoreCluster(['a', 'b', 'c', 'd']);
      cluster.elect('a');
      for (const name of ['a', 'b', 'c', 'd']) cluster.member(name).createSnapshot(cluster.nowMs);
      if (isRestarted) {
        for (const name of ['a', 'b', 'c', 'd']) cluster.crash(name);
        for (const name of ['a', 'b', 'c', 'd']) cluster.restart(name);
        cluster.elect('a');
      }
      // Drop the empty appends that only carry the commit index, so that only entries arrive.
      cluster.lose = (message) => message.type === 'append-request' && message.runs.length === 0;
      change(cluster, remove('d'));
      cluster.advance(20);
      expect(cluster.member('a').node.isConfigurationConfirmed).toBe(true);
      cluster.lose = () => false;
      for (const name of ['a', 'b', 'c', 'd']) cluster.crash(name);
      for (const name of ['b', 'c']) cluster.restart(name);
      cluster.advance(3_000);
      expect(cluster.leader).toBeDefined();
    }
  });

  test('a leader that restarts from a snapshot appends the current membership once more, so that a quorum learns that it is committed', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    change(cluster, remove('c'));
    cluster.advance(200);
    for (const name of ['a', 'b']) cluster.member(name).createSnapshot(cluster.nowMs);
    for (const name of ['a', 'b']) cluster.crash(name);
    for (const name of ['a', 'b']) cluster.restart(name);
    expect(cluster.member('a').node.isConfigurationConfirmed).toBe(false);
    cluster.elect('a');
    cluster.advance(1_000);
    expect(cluster.member('a').node.isConfigurationConfirmed).toBe(true);
    expect(
      cluster
        .member('a')
        .logText()
        .match(/configuration/g),
    ).toHaveLength(1);
    for (const name of ['a', 'b']) expect(configurationAt(cluster, name).voters).toEqual(['a', 'b']);
  });

  test('a removed leader still helps to elect the remaining voter, and then stops sending', () => {
    const cluster = new CoreCluster(['a', 'b']);
    cluster.elect('a');
    // a has applied its own removal, and has the longer log. b has not applied it, and so still needs a's vote.
    cluster.lose = ({ to, type }) => to === 'b' && type !== 'vote-request' && type !== 'vote-response';
    const runs = (): void => {
      const { node } = cluster.member('a');
      node.proposeConfiguration([remove('a')], cluster.nowMs);
      cluster.run();
    };
    runs();
    const entry = cluster.member('a').node.entriesBetween(logIndex(3), logIndex(3));
    cluster.deliver({
      type: 'append-request',
      from: nodeId('a'),
      to: nodeId('b'),
      term: term(2),
      previousIndex: logIndex(2),
      previousTerm: term(2),
      runs: entry,
      commitIndex: logIndex(2),
    });
    cluster.run();
    expect(configurationAt(cluster, 'a').voters).toEqual(['b']);
    cluster.propose('a', 'x');
    cluster.advance(700);
    expect(cluster.leader).toBeUndefined();
    cluster.lose = () => false;
    cluster.advance(5_000);
    expect(cluster.leader?.id).toBe('b');
    expect(configurationAt(cluster, 'b').voters).toEqual(['b']);
    // Once b leads, a is no longer needed.
    cluster.transcript();
    cluster.advance(5_000);
    expect(cluster.transcript()).toEqual([]);
  });
});

describe('nodes with a stale configuration', () => {
  test('a promoted learner grants a requested vote although it has not applied its promotion yet (known bug 14)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c'], {
      configuration: configurationOf(['a', 'b'].map(nodeId), [nodeId('c')]),
    });
    cluster.elect('a');
    // Let only a and b apply the promotion of c. c has the entry, but does not apply it.
    cluster.slowApplies.add('c');
    change(cluster, add('c'));
    cluster.advance(50);
    cluster.crash('a');
    cluster.advance(3_000);
    expect(configurationAt(cluster, 'c').voters).toEqual(['a', 'b']);
    expect(cluster.leader?.id).toBe('b');
  });

  test('a node that lost its commit index does not elect itself under an obsolete single-voter configuration', () => {
    const cluster = new CoreCluster(['a']);
    for (const name of ['b', 'c']) cluster.addEmpty(name);
    cluster.elect('a');
    // a starts as the only voter, and then adds b and c. Its log keeps all three configurations.
    for (const name of ['b', 'c']) {
      change(cluster, add(name));
      cluster.advance(300);
    }
    expect(configurationAt(cluster, 'a').voters).toEqual(['a', 'b', 'c']);
    cluster.crash('a');
    cluster.member('a').disk.hardState = { ...cluster.member('a').disk.hardState, commitIndex: logIndex(0) };
    cluster.isolate('a');
    cluster.restart('a');
    cluster.advance(5_000);
    expect(cluster.member('a').node.status().role).not.toBe('leader');
  });

  test('an installed snapshot replaces the node’s configuration, also after a restart (known bug 26)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c', 'd']);
    cluster.elect('a');
    cluster.isolate('d');
    change(cluster, remove('c'));
    cluster.advance(50);
    change(cluster, learn('c'));
    cluster.advance(200);
    cluster.member('a').createSnapshot(cluster.nowMs);
    cluster.heal();
    cluster.advance(500);
    expect(cluster.member('d').node.baseIndex).toBeGreaterThan(2);
    expect(configurationAt(cluster, 'd')).toEqual(configurationAt(cluster, 'a'));
    cluster.crash('d');
    cluster.restart('d');
    expect(configurationAt(cluster, 'd')).toEqual(configurationAt(cluster, 'a'));
  });
});
