/** Input of any size for each parser. `bench/parsers` measures how its cost grows. */
import { END, tarMember } from "../../contract/volume-archive/tar-blocks.ts";
import { tarOf } from "../fakes/tar.ts";
import { LARGE_STACKS, times, type Growing } from "./large-stacks.ts";
import {
  aBackup,
  anImage,
  aSnapshot,
  readAccess,
  readBackup,
  readCompose,
  readDns,
  readEnv,
  readImage,
  readTemplate,
  readVolumeBackup,
} from "./parsers.ts";

/** Makes the input, and returns the call that parses it. */
export type LargeInput = Growing<Promise<() => unknown>>;

function large<T>(
  most: number,
  parse: (input: T) => unknown,
  make: (count: number) => T | Promise<T>,
): LargeInput {
  return {
    most,
    async make(count) {
      const input = await make(count);
      return () => parse(input);
    },
  };
}

/** A query with this number of empty EDNS options. */
function aQuery(options: number): Buffer {
  const length = (4 * options).toString(16).padStart(4, "0");
  return Buffer.from(
    `000100000001000000000001016100000100010000291000${"00".repeat(4)}${length}${"000c0000".repeat(options)}`,
    "hex",
  );
}

/** By name. */
export const LARGE_INPUTS: Readonly<Record<string, LargeInput>> = {
  ...Object.fromEntries(
    Object.entries(LARGE_STACKS).map(([name, { most, make }]) => [
      `compose/${name}`,
      large(most, readCompose, make),
    ]),
  ),
  "env/lines": large(100_000, readEnv, (n) => times(n, (i) => `A${i}=\${A${i - 1}:+a} # b\n`)),
  "env/quoted": large(500_000, readEnv, (n) => `A="${"\\n".repeat(n)}"`),
  "env/blanks": large(1_000_000, readEnv, (n) => `export${" ".repeat(n)}A${" ".repeat(n)}!`),
  "env/unclosed": large(300_000, readEnv, (n) => `A=${"${!}".repeat(n)}`),
  "template/actions": large(40_000, readTemplate, (n) => "{{.Task.Slot}} ".repeat(n)),
  "template/variables": large(20_000, readTemplate, (n) =>
    times(n, (i) => `{{$a${i} := 1}}{{if 1}}{{end}}`),
  ),
  "template/pipeline": large(100_000, readTemplate, (n) => `{{1${"|print".repeat(n)}}}`),
  "template/arguments": large(500_000, readTemplate, (n) => `{{print${" 1".repeat(n)}}}`),
  "template/string": large(4_000_000, readTemplate, (n) => `{{"${"a".repeat(n)}"}}`),
  "template/unclosed": large(2_000_000, readTemplate, (n) => "{{".repeat(n)),
  "access/lines": large(10_000, readAccess, (n) => times(n, (i) => `viewer cn=c${i} label=a=b\n`)),
  "access/blanks": large(4_000_000, readAccess, (n) => `viewer${" ".repeat(n)}a\u2028b`),
  "dns/options": large(1_000, readDns, aQuery),
  "volume-backup/files": large(20_000, readVolumeBackup, (n) =>
    tarOf(Object.fromEntries(Array.from({ length: n }, (_, i) => [i, "a"]))),
  ),
  "volume-backup/header": large(500_000, readVolumeBackup, (n) =>
    Buffer.concat([
      tarMember("x", "x", Buffer.from("10 a=bcde\n".repeat(n))),
      tarMember("a", "0", Buffer.alloc(0)),
      END,
    ]),
  ),
  "image/layers": large(5_000, readImage, anImage),
  "backup/tasks": large(50_000, readBackup, async (n) => aBackup(await aSnapshot(n))),
};
