/** Generates the tables of `skep.` options in docs/api.md: `npm run docs`. */
import path from "node:path";
import { SERVICE_OPTIONS, SWARM_OPTIONS, type SkepOption } from "../../contract/options/table.ts";
import { ROOT } from "./blocks.ts";

export const API_FILE = path.join(ROOT, "docs", "api.md");

const VALUES = {
  string: "text",
  list: "list",
  bool: "`true`, `false`",
  uint: "number",
  duration: "duration",
  grace: "duration, `never`",
};

const code = (text: string): string => `\`${text}\``;

function row([label, option]: readonly [string, SkepOption]): string {
  const { flag, help, field = "", needs } = option;
  const { kind } = option.type;
  const notes = [
    field.startsWith("task.container.") && "containers only",
    field.startsWith("task.process.") && "processes only",
    needs && `needs ${code(needs)}`,
    option.adminOnly && "admins only",
    option.blocksExport && "blocks export",
    option.explicitRemoval && "explicit removal",
  ];
  const cells = [
    code(label),
    flag ? code(`--${flag}`) + (option.createOnly ? " (create)" : "") : "",
    typeof kind === "string" ? VALUES[kind] : kind.map(code).join(", "),
    help.replaceAll(/[|<*[]/g, String.raw`\$&`),
    notes.filter(Boolean).join("; "),
  ];
  return `| ${cells.join(" | ")} |\n`;
}

/** `page` with the current tables after their markers. */
export function withOptionTables(page: string): string {
  for (const [name, table] of Object.entries({ SERVICE_OPTIONS, SWARM_OPTIONS })) {
    const marker = `<!-- Generated from ${name} by \`npm run docs\`. Do not edit. -->\n\n`;
    const [before, after] = page.split(marker);
    if (after === undefined) throw new Error(`docs/api.md lacks the line ${marker}`);
    const head = "| label | flag | value | description | notes |\n|---|---|---|---|---|\n";
    const rows = Object.entries(table).map(row).join("");
    page = before + marker + head + rows + after.replace(/^(\|.*\n)*/, "");
  }
  return page;
}
