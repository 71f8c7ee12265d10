import { readFileSync } from "node:fs";
import { pathText } from "../lib/byte-paths.ts";
import { tryOr } from "../lib/errno.ts";

/** The program's arguments. Node.js replaces bytes that are not UTF-8, which a path may have; Linux still knows them. */
export function programArguments(): readonly string[] {
  const given = process.argv.slice(2);
  if (!given.some((word) => word.includes("\uFFFD"))) return given;
  const line = tryOr(() => readFileSync("/proc/self/cmdline", "latin1"), "");
  const words = line.split("\0").slice(-given.length - 1, -1);
  return given.map((word, at) => {
    const bytes = Buffer.from(words[at] ?? "", "latin1");
    return word.includes("\uFFFD") && bytes.toString() === word ? pathText(bytes) : word;
  });
}
