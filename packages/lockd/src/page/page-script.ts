import { originalName, printable, withoutSecrets } from '@lockd/client/protocol';
import { durationText } from '../support/duration-text.ts';

/**
 * The page's script. It asks the node that served it for the members and the names, and each member for its status. It must be plain JavaScript, because the
 * browser runs it as it stands here. Text from others is set as `textContent`, escaped as in the output of the commands.
 */
export const PAGE_SCRIPT: string = String.raw`
'use strict';
const EVERY_MS = 2000, PATIENCE_MS = 1500, ROWS = 100;
const $ = id => document.getElementById(id);
const own = (location.protocol === 'https:' ? 'wss://' : 'ws://') + location.host + '/';
const originalName = ${originalName};
const printable = ${printable};
const withoutSecrets = ${withoutSecrets};
const durationText = ${durationText};
let credentials = sessionStorage.getItem('credentials'), otherCredentials = [], isRefused = false, prefix = '', starts = [null], isBusy = false, isOutdated = false;

function el(tag, text, className) {
  const element = document.createElement(tag);
  if (text !== undefined) element.textContent = text;
  if (className) element.className = className;
  return element;
}

// One connection, one question after the hello. Rejects with words for people.
function ask(url, message) {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, 'lockd.v1.json');
    const end = (settle, value) => { clearTimeout(timer); socket.close(); settle(value); };
    const timer = setTimeout(() => end(reject, new Error('no answer')), PATIENCE_MS);
    socket.onclose = () => end(reject, new Error('cannot be reached from here'));
    socket.onopen = () => {
      socket.send(JSON.stringify([['hello', { version: 1, client: 'lockd-page', credentials }]]));
      socket.send(JSON.stringify([message]));
    };
    socket.onmessage = event => {
      for (const [type, ...fields] of JSON.parse(event.data)) {
        if (type === 'result') end(resolve, fields[1]);
        if (type === 'error') end(reject, Object.assign(new Error(printable(fields[3])), { code: fields[2] }));
      }
    };
  });
}

function showNodes(rows) {
  $('nodes').replaceChildren(...rows.map(({ name, client, status, reason }) => {
    const item = el('li', undefined, status === undefined ? 'away' : status.reason ? 'away' : status.role);
    item.append(el('b', printable(name, 'name')), status === undefined ? 'unreachable' : status.role === 'leader' ? 'leads' : status.role);
    item.append(el('p', status === undefined ? reason : status.sessions + (status.sessions === 1 ? ' session' : ' sessions') + ', log applied to ' + status.appliedIndex + ' of ' + status.lastIndex));
    if (status && status.reason) item.append(el('p', printable(status.reason)));
    item.append(el('p', client ? printable(withoutSecrets(client), 'name') : 'its address is not known yet'));
    return item;
  }));
  const there = rows.flatMap(({ status }) => status ? [status] : []);
  const leader = there.filter(status => status.role === 'leader').sort((a, b) => b.term - a.term)[0];
  const counts = (leader || there[0] || { held: 0, waiting: 0 });
  $('summary').className = leader ? '' : 'bad';
  $('summary').textContent = (leader ? printable(leader.name, 'name') + ' leads in term ' + leader.term : 'No leader can be reached from here') + ' · ' +
    there.length + ' of ' + rows.length + ' nodes answer · ' + counts.held + ' held, ' + counts.waiting + ' waiting';
}

const word = text => printable(originalName(text), 'word');
const ageOf = since => since ? ['for ' + durationText(Math.max(0, Date.now() - since))] : [];
const ownerOf = ({ session, metadata, since }) => ['session ' + session, ...Object.entries(metadata || {}).map(([key, value]) => word(key) + '=' + word(value)), ...ageOf(since)];
function cell(entries, count, what) {
  const column = el('td');
  for (const [text, more] of entries) {
    const line = el('div', text + '  ');
    // bdi: a text that is written from right to left does not reorder those beside it.
    for (const text of more) line.append(el('bdi', text), '  ');
    column.append(line);
  }
  if (count > entries.length) column.append(el('div', '… ' + count + ' ' + what + ' in all'));
  return column;
}
function showNames(rows) {
  $('names').replaceChildren(...rows.map(row => {
    const line = el('tr');
    line.append(el('td', printable(originalName(row.name), 'name')), el('td', row.kind === 'semaphore' ? 'semaphore of ' + row.limit : 'lock'));
    const held = cell(row.holders.map(holder => ['token ' + holder.token + (holder.mode === 'shared' ? ' (shared)' : holder.permits ? ' (' + holder.permits + ' permits)' : ''), ownerOf(holder)]), row.holderCount, 'hold it');
    for (const { why, restMs } of row.reservations || []) held.append(el('div', 'reserved for ' + durationText(restMs) + ' (' + (why === 'delay' ? 'lockDelay' : why) + ')'));
    line.append(held);
    line.append(cell(row.waiters.map(waiter => [waiter.position + '.', ownerOf(waiter)]), row.waiterCount, 'wait'));
    return line;
  }));
  $('none').hidden = rows.length > 0;
  $('none').textContent = prefix ? 'Nobody holds or waits for a name that begins with this.' : 'Nobody holds or waits for anything.';
  $('back').disabled = starts.length === 1;
  $('next').disabled = rows.length < ROWS;
  $('next').value = rows.length === 0 ? '' : rows[rows.length - 1].name;
}

async function look() {
  // Refused credentials are not shown again: every try would count as a refusal.
  if (isBusy || isRefused || document.hidden) return;
  isBusy = true;
  isOutdated = false;
  try {
    const here = await ask(own, ['status', 1]);
    $('login').hidden = true;
    const rows = await Promise.all(here.members.map(async ({ name, client }) => {
      if (name === here.name) return { name, client, status: here };
      if (!client) return { name, client, reason: '' };
      try { return { name, client, status: await ask(client, ['status', 1]) }; } catch (error) { return { name, client, reason: error.message }; }
    }));
    showNodes(rows);
    try { showNames(await ask(own, ['list', 1, prefix, ROWS, starts[starts.length - 1]])); }
    catch (error) { $('none').hidden = false; $('none').textContent = 'The names cannot be read now: ' + error.message; }
  } catch (error) {
    $('summary').className = 'bad';
    $('summary').textContent = error.message;
    isRefused = error.code === 'LOCKD_UNAUTHORIZED';
    if (isRefused && otherCredentials.length > 0) tryNext();
    else $('login').hidden = !isRefused;
  } finally { isBusy = false; }
  if (isOutdated) look();
}
// What was asked for before may be on its way.
function lookNow() { isOutdated = true; look(); }
function tryNext() {
  credentials = otherCredentials.shift();
  sessionStorage.setItem('credentials', credentials);
  isRefused = false;
  lookNow();
}

$('login').onsubmit = event => {
  event.preventDefault();
  // A token that was read from a file may end in a line feed, which no field takes. Spaces at the ends may come from copying.
  const typed = $('credentials').value, bare = typed.trim();
  otherCredentials = [...new Set([typed, bare, bare + '\n', bare + '\r\n'])];
  tryNext();
};
$('search').onsubmit = event => event.preventDefault();
$('prefix').oninput = () => { prefix = $('prefix').value; starts = [null]; lookNow(); };
$('next').onclick = () => { starts.push($('next').value); lookNow(); };
$('back').onclick = () => { starts.pop(); lookNow(); };
document.onvisibilitychange = look;
setInterval(look, EVERY_MS);
look();
`;
