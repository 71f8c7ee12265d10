/** The table "What to run" of docs/testing.md. The watch mode reads it, so that the two cannot differ. */

export const TABLE_PAGE = "docs/testing.md";

export interface Row {
  /** Files of the checkout, and folders with a slash at their end. */
  readonly folders: readonly string[];
  /** Their tests, in the same form. */
  readonly tests: readonly string[];
  /** Parts of `.ci/release`. */
  readonly parts: readonly string[];
}

const codeIn = (cell: string): readonly string[] => cell.match(/(?<=`)[\w./-]+(?=`)/g) ?? [];

export function rowsOf(page: string): readonly Row[] {
  const section = page.split(/^## /m).find((text) => text.startsWith("What to run\n")) ?? "";
  const rows = [...section.matchAll(/^\|( `.*)\|(.*)\|(.*)\|$/gm)].map(
    ([, folders = "", tests = "", parts = ""]) => ({
      folders: codeIn(folders),
      tests: codeIn(tests).map((folder) => `test/${folder}`),
      parts: codeIn(parts),
    }),
  );
  if (rows.length === 0) throw new Error(`${TABLE_PAGE} has no table under "What to run"`);
  return rows;
}

/** The row of the innermost folder that contains `file`. */
export function rowFor(rows: readonly Row[], file: string): Row | undefined {
  const all = rows.flatMap((row) => row.folders.map((folder) => ({ folder, row })));
  const around = all.filter(({ folder }) => file.startsWith(folder));
  return around.toSorted((a, b) => b.folder.length - a.folder.length)[0]?.row;
}
