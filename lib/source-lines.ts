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
    // Keep the frame unmapped: a missing or broken source map must not hide the error that is being shown.
  }
  return `${dir}/${rest}`;
}

/**
 * Maps the frames of `stack` to source lines. The first use takes up to a second. An error's message may quote any
 * path, so only source maps in this program's directory are read.
 */
export function withSourceLines(stack: string): string {
  const dir = import.meta.dirname;
  const [first = "", ...frames] = stack.split(`${dir}/`);
  return first + frames.map((rest) => withSourceLine(rest, dir)).join("");
}
