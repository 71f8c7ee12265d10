/** Man pages, from the generated CLI reference and from `swarmd --help`. */
import fs from "node:fs";
import { homedir } from "node:os";
import path from "node:path";
import { BUNDLE_BIN } from "../../cli/install/bundle.ts";
import { defaultPaths, SYSTEM_SOCKET, SYSTEM_STATE } from "../../contract/default-paths.ts";
import { runTool } from "./tool.ts";

interface ManPage {
  /** Relative to the bundle. */
  readonly file: string;
  readonly about: string;
  readonly body: (bundle: string) => string;
}

const roff = (text: string): string =>
  text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll("'", "\\(aq")
    .replaceAll(/^\./gm, "\\&.");

const inline = (markdown: string): string =>
  roff(markdown.replaceAll(/\\([|<*[])/g, "$1")).replaceAll(/`([^`]+)`/g, "\\fB$1\\fR");

/** The reference has only headings, usage lines and tables with two columns. */
function referenceLine(line: string): string {
  if (line.startsWith("## ")) return `.SS ${inline(line.slice(3))}\n`;
  if (line.startsWith("`")) return `${inline(line)}\n`;
  const [, term, about = ""] = /^\| (`.*?`) \| (.*) \|$/.exec(line) ?? [];
  return term ? `.TP\n${inline(term)}\n${inline(about)}\n` : "";
}

export const MAN_PAGES: readonly ManPage[] = [
  {
    file: "share/man/man1/swarm.1",
    about: "manage a Skep swarm",
    body: (bundle) =>
      fs
        .readFileSync(path.join(bundle, "docs/cli-reference.md"), "utf8")
        .split("\n")
        .map(referenceLine)
        .join(""),
  },
  {
    file: "share/man/man8/swarmd.8",
    about: "run a node of a Skep swarm",
    // With the defaults of root, whoever builds it.
    body: (bundle) =>
      `.nf\n${roff(asRoot(runTool(path.join(bundle, BUNDLE_BIN, "swarmd"), ["--help"])))}.fi\n`,
  },
];

function asRoot(help: string): string {
  const own = defaultPaths({ uid: process.getuid?.() ?? 0, home: homedir(), env: process.env });
  return help.replaceAll(own.socket, SYSTEM_SOCKET).replaceAll(own.stateDir, SYSTEM_STATE);
}

/** Adds {@link MAN_PAGES} to the bundle. */
export function writeManPages(bundle: string, version: string): void {
  for (const { file, about, body } of MAN_PAGES) {
    const [name = "", section] = path.basename(file).split(".");
    const head = `.TH ${name.toUpperCase()} ${section} "" "Skep ${version}"\n.nh\n.ad l\n.SH NAME\n${name} \\- ${about}\n.SH SYNOPSIS\n${name} [OPTIONS] [COMMAND]\n`;
    const more =
      ".SH SEE ALSO\nswarm(1), swarmd(8), and the manual in /usr/lib/skep/docs or /usr/local/lib/skep/docs\n";
    fs.mkdirSync(path.join(bundle, path.dirname(file)), { recursive: true });
    fs.writeFileSync(path.join(bundle, file), `${head}.SH DESCRIPTION\n${body(bundle)}${more}`);
  }
}
