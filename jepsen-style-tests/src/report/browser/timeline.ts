import { END, type End, type NodeTimeline, type TimelineData } from '../timeline-format.ts';
import { type Operation, operationsBetween, type Row } from './rows.ts';

const LABEL_WIDTH = 128;
const AXIS_HEIGHT = 26;
const RIGHT_PADDING = 12;
const EMPTY_ROW_HEIGHT = 14;
/** If a row has more operations than this in view, it shows their density instead of each operation. */
const OPERATIONS_DRAWN_MAX = 2500;
const FONT = '12px system-ui, sans-serif';

const ENDS: Readonly<Record<End, { readonly text: string; readonly color: string }>> = {
  [END.released]: { text: 'released', color: 'leader' },
  [END.lost]: { text: 'LOST, holder notified', color: 'lost' },
  [END.abandoned]: { text: 'ended by the service, or without a reply', color: 'dead' },
  [END.expired]: { text: 'its own lease or maxHold expired', color: 'candidate' },
  [END.stolen]: { text: 'stolen', color: 'odd' },
};

interface Box {
  readonly left: number;
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

/** The canvas timeline of the test report. It draws only what is in view, to stay fast with 100,000 operations. */
export class Timeline {
  rows: readonly Row[] = [];
  fromMs = 0;
  toMs: number;
  readonly #data: TimelineData;
  readonly #canvas: HTMLCanvasElement;
  readonly #context: CanvasRenderingContext2D;
  readonly #colors = new Map<string, string>();
  #tooltips: (Box & { readonly text: () => string })[] = [];
  #plotWidth = 0;
  #isDark = false;

  constructor(canvas: HTMLCanvasElement, data: TimelineData) {
    this.#canvas = canvas;
    this.#context = canvas.getContext('2d') as CanvasRenderingContext2D;
    this.#data = data;
    this.toMs = data.lengthMs;
  }

  get spanMs(): number {
    return this.toMs - this.fromMs;
  }

  get msPerPixel(): number {
    return this.spanMs / this.#plotWidth;
  }

  msAt(x: number): number {
    return this.fromMs + (x - LABEL_WIDTH) * this.msPerPixel;
  }

  /** The tooltip of the topmost shape at this point. */
  tooltipAt(x: number, y: number): string | undefined {
    if (x <= LABEL_WIDTH) return undefined;
    const contains = ({ left, top, width, height }: Box): boolean =>
      x >= left - 1 && x <= left + width + 1 && y >= top && y <= top + height;
    return this.#tooltips.findLast(contains)?.text();
  }

  draw(): void {
    const layout = this.rows.map((row) => {
      const visible = row.kind === 'operations' ? operationsBetween(row, this.fromMs, this.toMs) : [];
      return {
        row,
        visible,
        height: row.kind === 'operations' && visible.length === 0 ? EMPTY_ROW_HEIGHT : row.height,
      };
    });
    const width = this.#canvas.parentElement?.clientWidth ?? 0;
    const totalHeight = layout.reduce((sum, { height }) => sum + height, AXIS_HEIGHT + 8);
    this.#reset(width, totalHeight);
    this.#clipped(0, totalHeight, () => this.#drawBackground(totalHeight));
    let top = AXIS_HEIGHT;
    for (const { row, visible, height } of layout) {
      const label = row.label.length > 17 ? `${row.label.slice(0, 16)}…` : row.label;
      const labelColor = this.#color(row.kind === 'operations' ? 'soft' : 'ink');
      this.#fill({ left: 0, top, width, height: 1 }, this.#color('line'));
      this.#text(label, LABEL_WIDTH - 12, top + height / 2, labelColor, 'right');
      this.#clipped(top, height, () => this.#drawRow(row, visible, top));
      top += height;
    }
  }

  #reset(width: number, height: number): void {
    this.#plotWidth = width - LABEL_WIDTH - RIGHT_PADDING;
    this.#canvas.width = width * devicePixelRatio;
    this.#canvas.height = height * devicePixelRatio;
    this.#canvas.style.height = `${height}px`;
    this.#context.scale(devicePixelRatio, devicePixelRatio);
    this.#context.font = FONT;
    this.#context.textBaseline = 'middle';
    this.#isDark = matchMedia('(prefers-color-scheme: dark)').matches;
    this.#colors.clear();
    this.#tooltips = [];
  }

  /** Draws the time axis. Faults shade all rows, so that their effects are easy to see. */
  #drawBackground(height: number): void {
    for (const { track, fromMs, toMs } of this.#data.faults) {
      const color = this.#color(track === 'server' ? 'fault-bg' : 'client-fault-bg');
      this.#fill(this.#box(fromMs, toMs, AXIS_HEIGHT, height), color);
    }
    const leastStepMs = this.spanMs / Math.max(4, this.#plotWidth / 110);
    const power = 10 ** Math.floor(Math.log10(leastStepMs));
    const stepMs = power * ([1, 2, 5].find((factor) => factor * power >= leastStepMs) ?? 10);
    for (let ms = Math.ceil(this.fromMs / stepMs) * stepMs; ms <= this.toMs; ms += stepMs) {
      const half = this.#context.measureText(this.#time(ms)).width / 2 + 2;
      const x = Math.max(LABEL_WIDTH + half, Math.min(LABEL_WIDTH + this.#plotWidth - half, this.#x(ms)));
      this.#fill(this.#box(ms, ms, AXIS_HEIGHT, height), this.#color('grid'));
      this.#text(this.#time(ms), x, AXIS_HEIGHT / 2 + 2, this.#color('faint'), 'center');
    }
  }

  #drawRow(row: Row, visible: readonly Operation[], top: number): void {
    if (row.kind === 'rate') this.#drawRate(top, row.height);
    else if (row.kind === 'faults') this.#drawFaults(row.track, top, row.height);
    else if (row.kind === 'node') this.#drawNode(row.node, top, row.height);
    else if (visible.length > OPERATIONS_DRAWN_MAX) this.#drawDensity(row, visible, top);
    else for (const operation of visible) this.#drawOperation(operation, top + 4, row.laneHeight);
  }

  #drawRate(top: number, height: number): void {
    const peak = Math.max(1, ...this.#data.rate);
    for (const [second, count] of this.#data.rate.entries()) {
      const barHeight = (count / peak) * (height - 10);
      const bar = this.#box(second * 1000, (second + 1) * 1000, top + height - 2 - barHeight, barHeight);
      this.#fill({ ...bar, width: Math.max(1, bar.width - 0.5) }, this.#color('rate'));
    }
    const text = `up to ${peak}`;
    const width = this.#context.measureText(text).width + 10;
    this.#fill({ left: LABEL_WIDTH, top: top + 1, width, height: 16 }, this.#color('card'), 0.8);
    this.#text(text, LABEL_WIDTH + 5, top + 10, this.#color('soft'), 'left');
  }

  #drawFaults(shownTrack: string, top: number, height: number): void {
    for (const { track, kind, target, fromMs, toMs, worked, evidence } of this.#data.faults) {
      if (track !== shownTrack) continue;
      const bar = this.#box(fromMs, toMs, top + 4, height - 8, 2);
      const title = `${kind} on ${target}${worked ? '' : ' (no effect)'}`;
      this.#fill(bar, this.#color(track === 'server' ? 'fault' : 'client-fault'), worked ? 1 : 0.35);
      this.#labelInside(bar, kind, this.#color('card'));
      this.#tooltips.push({
        ...bar,
        text: () => `${title}\n${evidence}\n${this.#time(fromMs)} to ${this.#time(toMs)}`,
      });
    }
  }

  #drawNode(node: NodeTimeline, top: number, height: number): void {
    for (const [fromMs, toMs, role, term] of node.roles) {
      if (role === 'away') continue;
      const bar = this.#box(fromMs, toMs, top + 3, height - 6);
      const title = `${node.name}: ${role}${term ? `, term ${term}` : ''}`;
      this.#fill(bar, this.#color(role) || this.#color('odd'));
      if (role !== 'follower' && role !== 'silent') this.#labelInside(bar, `${role} ${term}`, '#fff');
      this.#tooltips.push({ ...bar, text: () => `${title}\n${this.#time(fromMs)} to ${this.#time(toMs)}` });
    }
  }

  #drawOperation(operation: Operation, rowTop: number, laneHeight: number): void {
    const { fromMs, toMs, grant, lane, isUnknown } = operation;
    const top = rowTop + lane * laneHeight;
    const height = laneHeight - 1;
    const wait = this.#box(fromMs, grant?.atMs ?? toMs, top + height / 2 - 0.5, 1);
    this.#tooltips.push({ ...this.#box(fromMs, toMs, top, height, 2), text: () => this.#describe(operation) });
    this.#fill(wait, this.#color('wait'), grant || isUnknown ? 1 : 0.55);
    if (grant === undefined) return;
    const bar = this.#box(grant.atMs, toMs, top, height);
    const endColor = this.#color(ENDS[grant.end].color);
    this.#fill(bar, grant.end === END.abandoned ? endColor : this.#holdColor(grant.color));
    if (grant.end !== END.released && grant.end !== END.abandoned) {
      this.#fill({ left: bar.left + bar.width - 3, top: top - 1, width: 3, height: height + 2 }, endColor);
    }
    if (laneHeight < 9) return;
    this.#context.font = '9px ui-monospace, monospace';
    this.#labelInside(bar, String(grant.token), '#fff');
    this.#context.font = FONT;
  }

  /**
   * Draws, for each pixel column, the time spent holding and waiting for locks, and marks grants that ended without a
   * release.
   */
  #drawDensity({ label, height }: Row, visible: readonly Operation[], top: number): void {
    const columns = Array.from({ length: Math.ceil(this.#plotWidth) }, () => ({ heldMs: 0, waitedMs: 0 }));
    const add = (sum: 'heldMs' | 'waitedMs', fromMs: number, toMs: number): void => {
      for (let index = Math.max(0, Math.floor(this.#x(fromMs) - LABEL_WIDTH)); ; index++) {
        const column = columns[index];
        const startMs = this.msAt(LABEL_WIDTH + index);
        if (column === undefined || startMs >= toMs) return;
        column[sum] += Math.min(toMs, startMs + this.msPerPixel) - Math.max(fromMs, startMs);
      }
    };
    for (const { fromMs, toMs, grant } of visible) {
      add('waitedMs', fromMs, grant?.atMs ?? toMs);
      if (grant !== undefined) add('heldMs', grant.atMs, toMs);
    }
    // Each row is scaled to its own busiest pixel, because rows differ widely in their number of concurrent requests.
    const scale = (height - 8) / Math.max(...columns.map(({ heldMs, waitedMs }) => heldMs + waitedMs));
    for (const [index, { heldMs, waitedMs }] of columns.entries()) {
      const held = {
        left: LABEL_WIDTH + index,
        top: top + height - 4 - heldMs * scale,
        width: 1,
        height: heldMs * scale,
      };
      this.#fill({ ...held, top: held.top - waitedMs * scale, height: waitedMs * scale }, this.#color('wait'), 0.6);
      this.#fill(held, this.#color('leader'), 0.9);
    }
    const text = (): string => `${label}: ${visible.length} requests in view\nzoom in to see each`;
    this.#tooltips.push({ left: LABEL_WIDTH, top, width: this.#plotWidth, height, text });
    for (const operation of visible) {
      const end = operation.grant?.end ?? END.released;
      if (end === END.released) continue;
      const x = this.#x(operation.toMs);
      const markHeight = height * (end === END.expired || end === END.stolen ? 0.25 : 1) - 6;
      this.#fill({ left: x - 1, top: top + 3, width: 2, height: markHeight }, this.#color(ENDS[end].color));
      this.#tooltips.push({ left: x - 3, top, width: 6, height, text: () => this.#describe(operation) });
    }
  }

  #describe({ client, key, fromMs, toMs, grant, isUnknown }: Operation): string {
    const subject = `${this.#data.clients[client]}, ${this.#data.keys[key]}`;
    if (grant === undefined) {
      return `${subject}\n${isUnknown ? 'outcome unknown' : 'refused'} after ${(toMs - fromMs).toFixed(1)} ms`;
    }
    return [
      `${subject}, token ${grant.token}`,
      `waited ${(grant.atMs - fromMs).toFixed(1)} ms, held ${(toMs - grant.atMs).toFixed(1)} ms`,
      `${ENDS[grant.end].text} at ${this.#time(toMs)}`,
    ].join('\n');
  }

  #time(ms: number): string {
    const digits = this.spanMs > 60_000 ? 0 : this.spanMs > 6000 ? 1 : this.spanMs > 600 ? 2 : 4;
    return `${(ms / 1000).toFixed(digits)} s`;
  }

  #x(ms: number): number {
    return LABEL_WIDTH + (ms - this.fromMs) / this.msPerPixel;
  }

  #box(fromMs: number, toMs: number, top: number, height: number, leastWidth = 1): Box {
    return { left: this.#x(fromMs), top, width: Math.max(leastWidth, (toMs - fromMs) / this.msPerPixel), height };
  }

  /** The value of a CSS variable, or an empty string if there is none. */
  #color(name: string): string {
    const color = this.#colors.get(name) ?? getComputedStyle(this.#canvas).getPropertyValue(`--${name}`).trim();
    this.#colors.set(name, color);
    return color;
  }

  /** Returns the color of a held lock, from green to violet. Red, orange, brown and pink mark how a grant ended. */
  #holdColor(index: number): string {
    return `hsl(${70 + ((index * 0.618034) % 1) * 200} ${this.#isDark ? '48% 58%' : '52% 50%'})`;
  }

  #clipped(top: number, height: number, draw: () => void): void {
    this.#context.save();
    this.#context.beginPath();
    this.#context.rect(LABEL_WIDTH, top, this.#plotWidth, height);
    this.#context.clip();
    draw();
    this.#context.restore();
  }

  #fill({ left, top, width, height }: Box, color: string, opacity = 1): void {
    this.#context.fillStyle = color;
    this.#context.globalAlpha = opacity;
    this.#context.fillRect(left, top, width, height);
    this.#context.globalAlpha = 1;
  }

  #text(text: string, x: number, y: number, color: string, align: CanvasTextAlign): void {
    this.#context.fillStyle = color;
    this.#context.textAlign = align;
    this.#context.fillText(text, x, y);
  }

  /** Writes the text into the visible part of the box, if it fits. */
  #labelInside({ left, top, width, height }: Box, text: string, color: string): void {
    const start = Math.max(left, LABEL_WIDTH);
    const room = Math.min(left + width, LABEL_WIDTH + this.#plotWidth) - start - 8;
    if (room < 20 || this.#context.measureText(text).width > room) return;
    this.#text(text, start + 4, top + height / 2 + 0.5, color, 'left');
  }
}
