import { Fragment, type ComponentChildren, type JSX } from "preact";
import { useState } from "preact/hooks";
import { ago } from "../../lib/ago.ts";
import { byName } from "../../lib/by-name.ts";
import type { Action } from "../actions/action.ts";
import { Actions } from "./layout.tsx";

/** Rows drawn at first, and with each request for more. */
const ROWS_STEP = 100;

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => ComponentChildren;
  /** Makes the column sortable. */
  readonly key?: (row: T) => string | number;
  /** `minor` is hidden on a phone, `number` is aligned right, and the title of `tools` is for screen readers only. */
  readonly class?: string;
}

export function textColumn<T>(title: string, of: (row: T) => string, look?: string): Column<T> {
  return { title, key: of, cell: of, class: look };
}

export function actionsColumn<T>(of: (row: T) => readonly Action[]): Column<T> {
  return { title: "Actions", class: "tools", cell: (row) => <Actions of={of(row)} /> };
}

/** A column of RFC 3339 times, which shows how long ago they were. */
export function ageColumn<T>(title: string, of: (row: T) => string, now: number): Column<T> {
  return { title, class: "minor", key: of, cell: (row) => of(row) && ago(of(row), now) };
}

interface Order {
  readonly title: string;
  readonly isDown: boolean;
}

function compare(a: string | number, b: string | number): number {
  return typeof a === "number" && typeof b === "number" ? a - b : byName(String(a), String(b));
}

function Head<T>(props: {
  readonly column: Column<T>;
  readonly order: Order;
  readonly onOrder: (order: Order) => void;
}): JSX.Element {
  const { column, order, onOrder } = props;
  const { title } = column;
  const isOwn = order.title === title;
  const direction = order.isDown ? "descending" : "ascending";
  return (
    <th scope="col" class={column.class} aria-sort={isOwn ? direction : undefined}>
      {column.key ? (
        <button type="button" onClick={() => onOrder({ title, isDown: isOwn && !order.isDown })}>
          {title}
        </button>
      ) : (
        <span>{title}</span>
      )}
    </th>
  );
}

/** A table that is sorted by its first column until the user chooses another. Groups stay together. */
export function Table<T>(props: {
  readonly columns: readonly Column<T>[];
  readonly rows: readonly T[];
  readonly idOf: (row: T) => string;
  /** The text shown when there are no rows. */
  readonly empty: ComponentChildren;
  readonly group?: {
    readonly of: (row: T) => string;
    readonly head: (name: string) => ComponentChildren;
  };
}): JSX.Element {
  const { columns, rows, idOf, empty, group } = props;
  const [first] = columns;
  const [order, setOrder] = useState<Order>({
    title: first?.key ? first.title : "",
    isDown: false,
  });
  const [count, setCount] = useState(ROWS_STEP);
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  const keyOf = columns.find(({ title }) => title === order.title)?.key ?? (() => 0);
  const sorted = rows
    .map((row) => ({ row, key: keyOf(row), name: group?.of(row) ?? "" }))
    .toSorted((a, b) => byName(a.name, b.name) || compare(a.key, b.key) * (order.isDown ? -1 : 1));
  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <Head key={column.title} column={column} order={order} onOrder={setOrder} />
            ))}
          </tr>
        </thead>
        <tbody>
          {sorted.slice(0, count).map(({ row, name }, at) => (
            <Fragment key={idOf(row)}>
              {group && name !== (sorted[at - 1]?.name ?? "") && (
                <tr class="group">
                  <th scope="rowgroup" colSpan={columns.length}>
                    {group.head(name)}
                  </th>
                </tr>
              )}
              <tr>
                {columns.map((column) => (
                  <td key={column.title} class={column.class}>
                    {column.cell(row)}
                  </td>
                ))}
              </tr>
            </Fragment>
          ))}
        </tbody>
      </table>
      {rows.length > count && (
        <button type="button" class="more" onClick={() => setCount(count + ROWS_STEP)}>
          Show more of the other {rows.length - count}
        </button>
      )}
    </div>
  );
}
