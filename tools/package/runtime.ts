import fs from "node:fs";
import path from "node:path";
import { LIBATOMIC } from "../../contract/host-advice.ts";
import { SwarmError } from "../../lib/errors.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import { NODE_OLDEST } from "../starter.ts";
import { runTool } from "./tool.ts";

/** A Node.js that can be copied to another machine. */
export interface Runtime {
  readonly program: string;
  /** Path of its licence file, which also covers its bundled libraries. */
  readonly licence: string;
  /** As `process.version` and `process.arch`. */
  readonly version: string;
  readonly arch: string;
  /** The oldest glibc with which it runs. */
  readonly glibc: string;
}

/** The libraries of glibc and GCC that every server has. */
const BASE_LIBRARIES = /^(?:ld-linux.*|lib(?:c|dl|m|pthread|rt|gcc_s|stdc\+\+))\.so/;

/** Where the licence is, relative to the program: in the archives of nodejs.org, and in Debian packages. */
const LICENCES = ["../LICENSE", "../share/doc/nodejs/LICENSE", "../share/doc/nodejs/copyright"];

const ADVICE = "Unpack a build from https://nodejs.org and name its bin/node with --node PATH";

/** Examines the Node.js at `file`. Throws `failed-precondition` when it is too old, is not self-contained or has no licence. */
export function runtimeAt(file: string): Runtime {
  if (!fs.existsSync(file)) throw refusal(file, "does not exist");
  const program = fs.realpathSync(file);
  const libraries = runTool("ldd", ["-v", program]);
  const names = [...libraries.matchAll(/^\t(\S+) =>/gm)].map(([, name = ""]) =>
    path.basename(name),
  );
  const foreign = names.filter((name) => !BASE_LIBRARIES.test(name) && name !== LIBATOMIC);
  if (foreign.length > 0)
    throw refusal(file, `is not self-contained: it needs ${foreign.join(", ")}`);
  const licence = LICENCES.map((name) => path.join(path.dirname(program), name)).find((name) =>
    readIfThere(name)?.includes("Node.js is licensed for use as follows"),
  );
  if (licence === undefined) throw refusal(file, `has no licence of Node.js at ${LICENCES[0]}`);
  const facts = runTool(program, ["-p", "process.version + ' ' + process.arch"]);
  const [version = "", arch = ""] = facts.trim().split(" ");
  if (Number.parseInt(version.slice(1)) < NODE_OLDEST)
    throw refusal(file, `is ${version}, and Skep needs Node.js ${NODE_OLDEST} or later`);
  return { program, licence, version, arch, glibc: glibcOf(program, libraries) };
}

/** The newest version of glibc's symbols in the program's own section of `ldd -v`. */
function glibcOf(program: string, libraries: string): string {
  const [own = ""] = libraries.split(`\t${program}:\n`)[1]?.split(/^\t\S/m) ?? [];
  const minors = [...own.matchAll(/\(GLIBC_2\.(\d+)/g)].map(([, minor]) => Number(minor));
  if (minors.length === 0) throw refusal(program, "is not built for glibc");
  return `2.${Math.max(...minors)}`;
}

function refusal(file: string, reason: string): SwarmError {
  return new SwarmError("failed-precondition", `${file} ${reason}. ${ADVICE}`);
}

/** The last day of security fixes for each LTS line, from the release schedule of Node.js. */
const SUPPORTED_UNTIL: Readonly<Record<string, string>> = {
  v26: "2029-04-30",
};

/** Why this version of Node.js should not be shipped at that time; empty if it can be. */
export function supportWarning(version: string, nowMs: number): string {
  const until = SUPPORTED_UNTIL[version.split(".")[0] ?? ""];
  if (until && nowMs < Date.parse(until)) return "";
  const cause = until ? `has had no security fixes since ${until}` : "is not a known LTS release";
  return `Node.js ${version} is unsupported: it ${cause}. ${ADVICE}`;
}
