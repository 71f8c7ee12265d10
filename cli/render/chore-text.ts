/** Formats the plans that commands with several steps print, such as `swarm invite` and `swarm node retire`. */
import { obstaclesText, type Obstacle } from "../../client/hosts/prerequisites.ts";
import { printable } from "./printable.ts";

/** Empty without lines. */
export function sectionText(title: string, lines: readonly string[]): string {
  if (lines.length === 0) return "";
  return `${[`${title}:`, ...lines.map((line) => `  ${line}`)].map(printable).join("\n")}\n`;
}

export function obstacleSection(title: string, obstacles: readonly Obstacle[]): string {
  const lines = obstaclesText(obstacles).split("\n").slice(0, -1);
  return sectionText(
    title,
    lines.map((line) => line.slice(2)),
  );
}
