// Polls the node that served the page for the members and the locks, and each member for its status.
import type { Member, NameInfo, NodeStatus } from '@lockd/client/protocol';
import { byId, type NodeRow, renderNames, renderNodes, renderNotice, renderSummary } from './render.ts';
import { RequestError, request } from './request.ts';

const POLL_INTERVAL_MS = 2000;
const PAGE_SIZE = 100;
/** Includes the path: behind a proxy, the root may belong to another service, which must not get the auth token. */
const OWN_URL = `${location.protocol === 'https:' ? 'wss' : 'ws'}://${location.host}${location.pathname}`;

const login = byId('login');
const prefix = byId<HTMLInputElement>('prefix');
const back = byId<HTMLButtonElement>('back');
const next = byId<HTMLButtonElement>('next');

let credentials = sessionStorage.getItem('credentials');
let untriedCredentials: string[] = [];
let isUnauthorized = false;
/** The last name of each earlier page of the table. */
let cursors: string[] = [];
let isPolling = false;
let needsAnotherPoll = false;

async function poll(): Promise<void> {
  // Rejected credentials are not sent again, because the node counts every failed attempt.
  if (isPolling || isUnauthorized || document.hidden) return;
  isPolling = true;
  needsAnotherPoll = false;
  try {
    const own = await request<NodeStatus>(OWN_URL, credentials, ['status', 1]);
    login.hidden = true;
    renderNodes(await Promise.all(own.members.map((member) => loadNode(member, own))));
    await loadNames();
  } catch (error) {
    renderSummary((error as Error).message, true);
    isUnauthorized = error instanceof RequestError && error.code === 'LOCKD_UNAUTHORIZED';
    if (isUnauthorized && untriedCredentials.length > 0) tryNextCredentials();
    else login.hidden = !isUnauthorized;
  } finally {
    isPolling = false;
  }
  if (needsAnotherPoll) void poll();
}

/** Polls now, or right after the poll in progress, whose result is already out of date. */
function refresh(): void {
  needsAnotherPoll = true;
  void poll();
}

async function loadNode({ name, client }: Member, own: NodeStatus): Promise<NodeRow> {
  if (name === own.name) return { name, client, status: own };
  if (!client) return { name, client };
  try {
    return { name, client, status: await request<NodeStatus>(client, credentials, ['status', 1]) };
  } catch (error) {
    return { name, client, failure: (error as Error).message };
  }
}

async function loadNames(): Promise<void> {
  try {
    const after = cursors.at(-1) ?? null;
    const rows = await request<NameInfo[]>(OWN_URL, credentials, ['list', 1, prefix.value, PAGE_SIZE, after]);
    renderNames(rows);
    const subject = prefix.value ? 'a name that begins with this' : 'anything';
    renderNotice(rows.length > 0 ? undefined : `Nobody holds or waits for ${subject}.`);
    back.disabled = cursors.length === 0;
    next.disabled = rows.length < PAGE_SIZE;
    next.value = rows.at(-1)?.name ?? '';
  } catch (error) {
    renderNotice(`The names cannot be read now: ${(error as Error).message}`);
  }
}

function tryNextCredentials(): void {
  credentials = untriedCredentials.shift() ?? '';
  sessionStorage.setItem('credentials', credentials);
  isUnauthorized = false;
  refresh();
}

login.onsubmit = (event) => {
  event.preventDefault();
  // A token from a file may end in a line feed, which an input field drops. Copying may add spaces around it.
  const typed = byId<HTMLInputElement>('credentials').value;
  const trimmed = typed.trim();
  untriedCredentials = [...new Set([typed, trimmed, `${trimmed}\n`, `${trimmed}\r\n`])];
  tryNextCredentials();
};
byId('search').onsubmit = (event) => event.preventDefault();
prefix.oninput = () => {
  cursors = [];
  refresh();
};
next.onclick = () => {
  cursors.push(next.value);
  refresh();
};
back.onclick = () => {
  cursors.pop();
  refresh();
};
document.onvisibilitychange = () => void poll();
setInterval(() => void poll(), POLL_INTERVAL_MS);
void poll();
