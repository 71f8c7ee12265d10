import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { onAbort } from "../../lib/abort.ts";
import { SWARM, type DemoNode } from "./swarm-node.ts";
import { nodeCommand } from "../../lib/node-command.ts";

/** Serves the swarm's dashboard until `signal` aborts; resolves to its link, which works once. */
export function serveDashboard(node: DemoNode, signal: AbortSignal): Promise<string> {
  const [program, ...args] = nodeCommand(
    SWARM,
    "--host",
    `unix://${node.socket}`,
    "dashboard",
    "--url",
  );
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  onAbort(signal, () => child.kill());
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
  return new Promise((resolve, reject) => {
    createInterface(child.stdout).once("line", resolve);
    child.once("error", reject);
    child.once("close", () => reject(new Error(`swarm dashboard on ${node.name}: ${said.trim()}`)));
  });
}
