import path from "node:path";

/** What `text`, the content of `file`, imports: paths of files in this project, and names of packages. */
export function importsIn(file: string, text: string): readonly string[] {
  const names = [...text.matchAll(/(?:from|import\()\s*"([^"]+)"/g)].map((match) => match[1]!);
  return names.map((name) => (name.startsWith(".") ? path.join(path.dirname(file), name) : name));
}

/** As {@link importsIn}, without files of which only types are imported. */
export function loadsIn(file: string, text: string): readonly string[] {
  return importsIn(file, text.replaceAll(/^import type [^;]*;/gm, ""));
}
