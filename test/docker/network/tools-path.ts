import { debianTools } from "../../lab/debian-tools.ts";

/** The search path of the data planes and of the scripts that connect tasks. `SKEP_TOOLS=old` puts the oldest tools first. */
export function toolsPath(): string {
  const { PATH: path = "", SKEP_TOOLS: tools = "" } = process.env;
  if (tools === "") return path;
  if (tools === "old") return `${debianTools("old")}:${path}`;
  throw new Error(`SKEP_TOOLS is "${tools}": set it to "old", or leave it empty`);
}
