// Strings from users and other nodes are only ever inserted as text, escaped as in the output of the CLI.
import {
  type HolderInfo,
  type NameInfo,
  type NodeStatus,
  originalName,
  printable,
  withoutSecrets,
} from '@lockd/client/protocol';
import { durationText } from '../../support/duration-text.ts';

export interface NodeRow {
  readonly name: string;
  readonly client: string | null;
  /** Absent if the node is unreachable. `failure` then gives the reason. */
  readonly status?: NodeStatus;
  readonly failure?: string;
}

type Owner = Pick<HolderInfo, 'session' | 'metadata' | 'since'>;

export function byId<Type extends HTMLElement = HTMLElement>(id: string): Type {
  return document.getElementById(id) as Type;
}

export function renderSummary(text: string, isProblem: boolean): void {
  byId('summary').className = isProblem ? 'bad' : '';
  byId('summary').textContent = text;
}

export function renderNodes(rows: readonly NodeRow[]): void {
  byId('nodes').replaceChildren(...rows.map(nodeCard));
  const reachable = rows.flatMap(({ status }) => status ?? []);
  const [leader] = reachable.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term);
  const { held, waiting } = leader ?? reachable[0] ?? { held: 0, waiting: 0 };
  const parts = [
    leader ? `${printable(leader.name, 'name')} leads in term ${leader.term}` : 'No leader can be reached from here',
    `${reachable.length} of ${rows.length} nodes answer`,
    `${held} held, ${waiting} waiting`,
  ];
  renderSummary(parts.join(' · '), leader === undefined);
}

export function renderNames(rows: readonly NameInfo[]): void {
  byId('names').replaceChildren(...rows.map(nameRow));
}

/** Shows a notice below the table of names, or hides it. */
export function renderNotice(text: string | undefined): void {
  byId('none').hidden = text === undefined;
  byId('none').textContent = text ?? '';
}

function nodeCard({ name, client, status, failure = '' }: NodeRow): HTMLElement {
  const card = element('li');
  card.className = status === undefined || status.reason ? 'away' : status.role;
  card.append(element('b', printable(name, 'name')));
  if (status === undefined) {
    card.append('unreachable', element('p', failure));
  } else {
    const sessions = `${status.sessions} ${status.sessions === 1 ? 'session' : 'sessions'}`;
    card.append(status.role === 'leader' ? 'leads' : status.role);
    card.append(element('p', `${sessions}, log applied to ${status.appliedIndex} of ${status.lastIndex}`));
    if (status.reason) card.append(element('p', printable(status.reason)));
  }
  card.append(element('p', client ? printable(withoutSecrets(client), 'name') : 'its address is not known yet'));
  return card;
}

function nameRow(info: NameInfo): HTMLElement {
  const holders = info.holders.map((holder) => ownerLine(holderLabel(holder), holder));
  const waiters = info.waiters.map((waiter) => ownerLine(`${waiter.position}.`, waiter));
  const held = listCell(holders, info.holderCount, 'hold it');
  for (const { why, restMs } of info.reservations ?? []) {
    held.append(element('div', `reserved for ${durationText(restMs)} (${why === 'delay' ? 'lockDelay' : why})`));
  }
  const row = element('tr');
  row.append(
    element('td', printable(originalName(info.name), 'name')),
    element('td', info.kind === 'semaphore' ? `semaphore of ${info.limit}` : 'lock'),
    held,
    listCell(waiters, info.waiterCount, 'wait'),
  );
  return row;
}

function holderLabel({ token, mode, permits }: HolderInfo): string {
  if (mode === 'shared') return `token ${token} (shared)`;
  return permits ? `token ${token} (${permits} permits)` : `token ${token}`;
}

function ownerLine(label: string, { session, metadata = {}, since }: Owner): HTMLElement {
  const word = (text: string): string => printable(originalName(text), 'word');
  const details = [
    `session ${session}`,
    ...Object.entries(metadata).map(([key, value]) => `${word(key)}=${word(value)}`),
    ...(since ? [`for ${durationText(Math.max(0, Date.now() - since))}`] : []),
  ];
  const line = element('div', `${label}  `);
  // With <bdi>, right-to-left text does not reorder its neighbors.
  for (const detail of details) line.append(element('bdi', detail), '  ');
  return line;
}

function listCell(lines: readonly HTMLElement[], total: number, verb: string): HTMLElement {
  const cell = element('td');
  cell.append(...lines);
  if (total > lines.length) cell.append(element('div', `… ${total} ${verb} in all`));
  return cell;
}

function element(tag: keyof HTMLElementTagNameMap, text = ''): HTMLElement {
  const created = document.createElement(tag);
  created.textContent = text;
  return created;
}
