import { invalid } from "../../lib/errors.ts";
import { compileFormat, compileHeader } from "./format.ts";
import { colouredCell } from "./colours.ts";
import { documentText, type OutputOptions } from "./document.ts";
import { renderTable, type DrawCell } from "./table.ts";

/** The object of the API that a row shows. Without one, `-o json` and `-o yaml` print the row's fields. */
export const OBJECT: unique symbol = Symbol("object");

/** A row of a list as `--format` templates see it: field → value. */
export interface Row {
  readonly [field: string]: unknown;
  readonly [OBJECT]?: object;
}

export interface Listing<T = never> {
  /** Template of the default table. Cells are separated by `\t`. */
  readonly table: string;
  /** Field → column title, for the default table and for `table TEMPLATE`. */
  readonly headers: Readonly<Record<string, string>>;
  readonly quiet: string;
  /** Further columns for `-o wide`, in order: title → text for the row's object. */
  readonly wide?: Readonly<Record<string, (object: T) => string>>;
}

export interface ListOptions extends OutputOptions {
  readonly format?: string;
  readonly quiet?: boolean;
}

/** Formats `rows` as docker does (table, `table TEMPLATE`, `json`, `TEMPLATE`, or IDs only), or as `-o` says. */
export function renderListing(
  listing: Listing,
  unsorted: readonly Row[],
  options: ListOptions,
): string {
  const { format, quiet } = options;
  const document = documentText(
    unsorted.map((row) => row[OBJECT] ?? row),
    options,
  );
  if (document !== undefined) return document;
  const rows = unsorted.map(byKey);
  if (quiet && (format === undefined || format === "table"))
    return lines(rows, compileFormat(listing.quiet));
  if (format === undefined || format === "" || format === "table")
    return tableOf(listing, rows, listing.table, options);
  if (format === "json") return lines(rows, (row) => JSON.stringify(row));
  const table = /^table\s+/.exec(format);
  if (table) return tableOf(listing, rows, unescapeTabs(format.slice(table[0].length)), options);
  return lines(rows, checked(unescapeTabs(format), listing));
}

/** Sorts the fields by name, so that `{{json .}}` prints them in Go's order. */
function byKey(row: Row): Row {
  const fields = Object.entries(row).toSorted(([a], [b]) => (a < b ? -1 : 1));
  return { ...Object.fromEntries(fields), ...(row[OBJECT] && { [OBJECT]: row[OBJECT] }) };
}

export function isTableFormat(format: string | undefined): boolean {
  return format === undefined || format === "" || /^table(\s|$)/.test(format);
}

function lines(rows: readonly Row[], render: (row: Row) => string): string {
  return rows.map((row) => `${render(row)}\n`).join("");
}

function tableOf(
  listing: Listing,
  rows: readonly Row[],
  template: string,
  { output, isColoured }: ListOptions,
): string {
  const wide = Object.entries((output === "wide" && listing.wide) || {});
  const header = compileHeader(template)(headerRow(listing)).split("\t");
  const titles = [...header, ...wide.map(([title]) => title)];
  const body = checked(template, listing);
  const cells = rows.map((row) => [
    ...body(row).split("\t"),
    ...wide.map(([, textOf]) => textOf(row[OBJECT] as never)),
  ]);
  const draw: DrawCell | undefined = isColoured
    ? (text, column) => colouredCell(text, titles[column] ?? "")
    : undefined;
  return renderTable([titles, ...cells], draw);
}

/** Fields without a title, such as those used in conditions (`.Self`), are empty in the header. */
function headerRow(listing: Listing): Row {
  return new Proxy(listing.headers, { get: (headers, key) => headers[String(key)] ?? "" });
}

/** Compiles a template that refuses unknown fields and names the known ones. */
function checked(template: string, listing: Listing): (row: Row) => string {
  const compiled = compileFormat(template);
  return (row) =>
    compiled(
      new Proxy(row, {
        get(target, key) {
          if (typeof key === "symbol") return undefined;
          if (key in target || key === "toJSON") return target[key];
          const known = Object.keys(listing.headers).map((field) => `.${field}`);
          throw invalid(`template: there is no field .${key} here; use ${known.join(", ")}`);
        },
      }),
    );
}

/** In a shell, `\t` and `\n` are two characters each. Docker reads them as tab and newline. */
function unescapeTabs(template: string): string {
  return template.replaceAll("\\t", "\t").replaceAll("\\n", "\n");
}
