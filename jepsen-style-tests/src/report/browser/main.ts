// Connects the timeline to the mouse, the keyboard and the buttons of the report.
import { END, type TimelineData } from '../timeline-format.ts';
import { buildRows, type Grouping } from './rows.ts';
import { Timeline } from './timeline.ts';

const byId = (id: string): HTMLElement => document.getElementById(id) as HTMLElement;

const data = JSON.parse(byId('data').textContent) as TimelineData;
const canvas = byId('timeline') as HTMLCanvasElement;
const tooltip = byId('tip');
const timeline = new Timeline(canvas, data);
const lossesMs = data.holds
  .flatMap(([, , , , endMs, , end]) => (end === END.lost || end === END.abandoned ? [endMs] : []))
  .sort((a, b) => a - b);

let isDrawScheduled = false;
/** The time under the pointer when a drag began. */
let grabbedMs: number | undefined;

function scheduleDraw(): void {
  if (isDrawScheduled) return;
  isDrawScheduled = true;
  requestAnimationFrame(() => {
    isDrawScheduled = false;
    timeline.draw();
  });
}

function show(fromMs: number, toMs: number): void {
  const spanMs = Math.min(data.lengthMs, Math.max(2, toMs - fromMs));
  timeline.fromMs = Math.max(0, Math.min(fromMs, data.lengthMs - spanMs));
  timeline.toMs = timeline.fromMs + spanMs;
  scheduleDraw();
}

function pan(byMs: number): void {
  show(timeline.fromMs + byMs, timeline.toMs + byMs);
}

function middleMs(): number {
  return (timeline.fromMs + timeline.toMs) / 2;
}

function zoom(factor: number, atMs = middleMs()): void {
  show(atMs - (atMs - timeline.fromMs) * factor, atMs + (timeline.toMs - atMs) * factor);
}

function groupBy(grouping: Grouping, firstKey = ''): void {
  for (const each of ['client', 'key']) byId(`by-${each}`).setAttribute('aria-pressed', String(each === grouping));
  timeline.rows = buildRows(data, grouping, firstKey);
  scheduleDraw();
}

function showNextLoss(): void {
  const lossMs = lossesMs.find((ms) => ms > middleMs() + 1) ?? lossesMs[0];
  if (lossMs !== undefined) show(lossMs - 2500, lossMs + 2500);
}

function onWheel(event: WheelEvent): void {
  const isHorizontal = Math.abs(event.deltaX) > Math.abs(event.deltaY);
  const hasModifier = event.ctrlKey || event.shiftKey || event.metaKey || event.altKey;
  // If the timeline is fully zoomed out, let the browser scroll the page instead of zooming out further.
  if (!isHorizontal && !hasModifier && timeline.spanMs >= data.lengthMs && event.deltaY > 0) return;
  event.preventDefault();
  if (isHorizontal) pan(event.deltaX * timeline.msPerPixel);
  else zoom(1.0015 ** event.deltaY, timeline.msAt(event.offsetX));
}

function showTooltip({ offsetX, offsetY }: PointerEvent): void {
  const text = timeline.tooltipAt(offsetX, offsetY);
  tooltip.style.opacity = text === undefined ? '0' : '1';
  if (text === undefined) return;
  tooltip.textContent = text;
  tooltip.style.left = `${Math.min(offsetX + 14, canvas.clientWidth - tooltip.offsetWidth - 8)}px`;
  tooltip.style.top = `${offsetY + 16}px`;
}

const KEYS: Readonly<Record<string, () => void>> = {
  ArrowLeft: () => pan(-timeline.spanMs / 5),
  ArrowRight: () => pan(timeline.spanMs / 5),
  '+': () => zoom(0.5),
  '=': () => zoom(0.5),
  '-': () => zoom(2),
  Home: () => show(0, data.lengthMs),
};

const BUTTONS: Readonly<Record<string, () => void>> = {
  in: () => zoom(0.5),
  out: () => zoom(2),
  all: () => show(0, data.lengthMs),
  'by-client': () => groupBy('client'),
  'by-key': () => groupBy('key'),
  loss: showNextLoss,
  copy: () => void navigator.clipboard?.writeText(byId('command').textContent),
};

canvas.addEventListener('wheel', onWheel, { passive: false });
canvas.onpointerdown = (event) => {
  grabbedMs = timeline.msAt(event.offsetX);
  canvas.setPointerCapture(event.pointerId);
};
canvas.onpointerup = () => {
  grabbedMs = undefined;
};
canvas.onpointermove = (event) => {
  if (grabbedMs === undefined) showTooltip(event);
  else pan(grabbedMs - timeline.msAt(event.offsetX));
};
canvas.onpointerleave = () => {
  tooltip.style.opacity = '0';
};
canvas.ondblclick = (event) => zoom(0.3, timeline.msAt(event.offsetX));
canvas.onkeydown = (event) => {
  const action = KEYS[event.key];
  if (action === undefined) return;
  event.preventDefault();
  action();
};
for (const [id, action] of Object.entries(BUTTONS)) byId(id).onclick = action;
for (const link of document.querySelectorAll<HTMLElement>('[data-from]')) {
  link.onclick = () => {
    const { from, to, name } = link.dataset;
    const marginMs = (Number(to) - Number(from)) * 0.6 + 200;
    if (name) groupBy('key', name);
    show(Number(from) - marginMs, Number(to) + marginMs);
    canvas.scrollIntoView({ block: 'start', behavior: 'smooth' });
  };
}
addEventListener('resize', scheduleDraw);
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', scheduleDraw);

// A fragment such as #12.5-14-key selects a range in seconds, and a grouping.
const [, from, to, grouping] = /^#(\d+(?:\.\d+)?)-(\d+(?:\.\d+)?)(?:-(client|key))?$/.exec(location.hash) ?? [];
groupBy(grouping === 'key' ? 'key' : 'client');
if (from !== undefined) show(Number(from) * 1000, Number(to) * 1000);
timeline.draw();
