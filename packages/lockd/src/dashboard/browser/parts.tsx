/**
 * Components and formats that several views share. Users' text is only ever inserted as text, escaped as in the output
 * of the CLI.
 */

import { printable } from '@lockd/client/portable';
import type { Owner } from '@lockd/client/protocol';
import type { ComponentChildren, JSX } from 'preact';
import { ownerParts } from '../../explain/owner-text.ts';
import { elapsedText } from '../../support/duration-text.ts';
import { clusterNowMs } from './cluster-time.ts';
import type { Polled } from './polling.ts';
import { linkTo } from './route.ts';

export function countText(count: number): string {
  return Math.round(count).toLocaleString('en-US');
}

export function ageText(since: number | undefined): string {
  return since === undefined ? '' : elapsedText(since, clusterNowMs());
}

/** The local time, with the date unless that is today. */
export function clockText(wallMs: number): string {
  const time = new Date(wallMs);
  const isToday = time.toDateString() === new Date(clusterNowMs()).toDateString();
  const day = isToday ? '' : `${time.toLocaleDateString('en-US', { month: 'short', day: 'numeric' })}, `;
  return `${day}${time.toLocaleTimeString('en-GB')}`;
}

export function Logo(): JSX.Element {
  return (
    <span class="logo">
      <svg viewBox="0 0 24 24" aria-hidden="true">
        <path d="M8 11V7a4 4 0 0 1 8 0v4" fill="none" stroke="currentColor" stroke-width="2.5" />
        <rect x="4" y="10" width="16" height="12" rx="3" fill="currentColor" />
      </svg>
      lockd
    </span>
  );
}

/** Shows a lock name. The `bdi` element keeps right-to-left text from reordering the text around it. */
export function Name({ name }: { readonly name: string }): JSX.Element {
  return <bdi class="name">{printable(name, 'name')}</bdi>;
}

export function LockLink({ name }: { readonly name: string }): JSX.Element {
  return (
    <a href={linkTo('lock', name)}>
      <Name name={name} />
    </a>
  );
}

export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'plain';

export function Badge({ tone, children }: { readonly tone: Tone; readonly children: ComponentChildren }): JSX.Element {
  return <span class={`badge ${tone}`}>{children}</span>;
}

interface WhoProps {
  readonly owner: Owner;
  /** Leaves out the session ID, unless nothing else is known. */
  readonly isBrief?: boolean;
  /** Further text for the second line, after the owner's details. */
  readonly more?: readonly string[];
  /** Links the name to the list of the owner's locks. */
  readonly href?: string;
  /** Badges next to the name. */
  readonly children?: ComponentChildren;
}

/** Shows a holder, waiter or session: its name in the first line, and its details in the second. */
export function Who({ owner, isBrief = false, more = [], href, children }: WhoProps): JSX.Element {
  const [first, ...others] = ownerParts(owner);
  const details = [...(isBrief ? others.slice(0, -1) : others), ...more];
  return (
    <div class="owner">
      <div class="row">
        {href === undefined ? (
          <bdi>{first}</bdi>
        ) : (
          <a href={href} title="Show only the locks of this holder">
            <bdi>{first}</bdi>
          </a>
        )}
        {children}
      </div>
      <small class={isBrief ? 'brief' : undefined} title={details.join(', ')}>
        {details.flatMap((detail, at) => [at > 0 && ' · ', <bdi key={at}>{detail}</bdi>])}
      </small>
    </div>
  );
}

interface CardProps {
  readonly title: ComponentChildren;
  /** Content for the right end of the card's header. */
  readonly aside?: ComponentChildren;
  readonly footer?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Card({ title, aside, footer, children }: CardProps): JSX.Element {
  return (
    <section class="card data">
      <header class="row">
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
      {footer ? <footer class="row">{footer}</footer> : undefined}
    </section>
  );
}

/** A placeholder for data that is still loading, or that failed to load. */
export function Missing({ polled: { error } }: { readonly polled: Polled<unknown> }): JSX.Element {
  return <p class="empty">{error === undefined ? 'Loading…' : `Not available: ${error.message}.`}</p>;
}

export interface Column<Row, Order = never> {
  readonly title: string;
  /** Makes the column narrow. Columns without a kind share the rest of the width. */
  readonly kind?: 'number' | 'short';
  readonly cell: (row: Row) => ComponentChildren;
  /** Makes the title a button that selects this order. Names ascend, and numbers descend. */
  readonly order?: Order;
}

interface TableProps<Row, Order> {
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row, Order>[];
  readonly sorting?: { readonly order: Order; readonly select: (order: Order) => void } | undefined;
  readonly keyOf: (row: Row) => string | number;
  /** The content to show instead of the table if there are no rows. */
  readonly empty: ComponentChildren;
}

export function Table<Row, Order = never>({
  rows,
  columns,
  keyOf,
  empty,
  sorting,
}: TableProps<Row, Order>): JSX.Element {
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <table>
      <thead class={sorting && 'sorting'}>
        <tr>
          {columns.map(({ title, kind, order }) => {
            const direction = kind === 'number' ? 'descending' : 'ascending';
            return sorting === undefined || order === undefined ? (
              <th key={title} class={kind} scope="col">
                {title}
              </th>
            ) : (
              <th
                key={title}
                class={`${kind ?? ''} sortable`}
                scope="col"
                aria-sort={order === sorting.order ? direction : 'none'}
              >
                <button type="button" onClick={() => sorting.select(order)}>
                  {title}
                </button>
              </th>
            );
          })}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={keyOf(row)}>
            {columns.map(({ title, kind, cell }) => (
              <td key={title} class={kind} data-title={title}>
                {cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
