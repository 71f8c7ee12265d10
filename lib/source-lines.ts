/**
 * Gives stack traces of the built programs their source lines, and only when one is shown. Node.js's own support reads
 * the whole map at every start, and maps every stack that is read: grpc-js reads one for each failed call.
 */
import { readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { resolve } from "node:path";

/** The rest of a frame in a built file, after its directory. */
const PLACE = /^([\w.-]+\.js):(\d+):(\d+)/;

const maps = new Map<string, SourceMap>();

function withSourceLine(rest: string, dir: string): string {
  const [place, name, line, column] = PLACE.exec(rest) ?? [];
  if (!place) return `${dir}/${rest}`;
  try {
    const file = `${dir}/${name}.map`;
    const map = maps.get(file) ?? new SourceMap(JSON.parse(readFileSync(file, "utf8")));
    maps.set(file, map);
    const found = map.findOrigin(Number(line), Number(column));
    if ("fileName" in found)
      return `${resolve(dir, found.fileName)}:${found.lineNumber}:${found.columnNumber}${rest.slice(place.length)}`;
  } catch {
    // The error that is being shown matters more.
  }
  return `${dir}/${rest}`;
}

/** The first use takes up to a second. An error's message may quote anything, so only maps beside the program are read. */
export function withSourceLines(stack: string): string {
  const dir = import.meta.dirname;
  const [first = "", ...frames] = stack.split(`${dir}/`);
  return first + frames.map((rest) => withSourceLine(rest, dir)).join("");
}
