/** A sortable table that draws one page of its rows, so that its cost does not depend on their number. Order and page are part of the address. */
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { formatNumber } from "../../base/text/index.ts";
import { route, setQuery } from "../frame/route.ts";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Makes the column sortable. */
  readonly order?: (row: Row) => string | number;
  /** Any of `number` (aligned right), `age`, `wide` (takes the spare width), and on a phone `optional` (hidden) and `labelled` (also as the first column). */
  readonly class?: string;
}

interface TableProps<Row> {
  /** Unique within a view. */
  readonly label: string;
  /** In their default order. */
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly keyOf: (row: Row) => string;
  /** Shown instead of a table without rows. */
  readonly empty: ComponentChildren;
  readonly pageRows?: number;
}

/** Sorts `web2` before `web10`. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

export function Table<Row>({ label, rows, columns, keyOf, empty, pageRows = 50 }: TableProps<Row>) {
  const name = label.toLowerCase().replaceAll(" ", "-");
  const { [`${name}.order`]: ordering = "", [`${name}.page`]: page } = route.value.query;
  const sortedBy = ordering.replace(/^-/, "");
  const sign = ordering === sortedBy ? 1 : -1;
  const sorted = useMemo(() => {
    const order = columns.find(({ title }) => title === sortedBy)?.order;
    return order ? rows.toSorted((a, b) => sign * compare(order(a), order(b))) : rows;
  }, [rows, columns, sortedBy, sign]);
  if (rows.length === 0) return <p class="empty">{empty}</p>;

  const lastPage = Math.ceil(rows.length / pageRows) - 1;
  const shownPage = Math.min(Math.max(Math.trunc(Number(page)) - 1 || 0, 0), lastPage);
  const first = shownPage * pageRows;
  const shown = sorted.slice(first, first + pageRows);
  const sortBy = (title: string) =>
    setQuery({ [`${name}.order`]: title === ordering ? `-${title}` : title, [`${name}.page`]: "" });
  const turn = (by: number) => () => setQuery({ [`${name}.page`]: String(shownPage + by + 1) });
  const direction = sign > 0 ? "ascending" : "descending";
  return (
    <div class="table">
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(({ title, order, class: style }) => (
              <th
                key={title}
                scope="col"
                class={style}
                aria-sort={title === sortedBy ? direction : undefined}
              >
                {order ? (
                  <button type="button" onClick={() => sortBy(title)}>
                    {title}
                  </button>
                ) : (
                  title
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map(({ title, cell, class: style }) => (
                <td key={title} class={style} data-title={title}>
                  <div>{cell(row)}</div>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {lastPage > 0 && (
        <div class="pager">
          <span>
            {formatNumber(first + 1)}–{formatNumber(first + shown.length)} of {formatNumber(rows.length)}
          </span>
          <button type="button" disabled={shownPage === 0} onClick={turn(-1)}>
            Previous
          </button>
          <button type="button" disabled={shownPage === lastPage} onClick={turn(1)}>
            Next
          </button>
        </div>
      )}
    </div>
  );
}

function compare(a: string | number, b: string | number): number {
  return typeof a === "number" && typeof b === "number" ? a - b : compareNames(String(a), String(b));
}
