import { closeSync, existsSync, mkdirSync, openSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { messageOf, SwarmError } from "../../../lib/errors.ts";
import { BRIEF, runProgram } from "../../../lib/run-program.ts";
import { isNamespace } from "../../network/fabric/namespace.ts";
import { enterNetwork, runScript } from "../../network/fabric/run-script.ts";
import type { TaskInterface } from "../runtime.ts";
import { joinScript, LEAVE_SCRIPT } from "./overlay-links.ts";

/**
 * The network namespaces of tasks. Each is mounted on a file, so that it exists, and can be connected, before the
 * task's first process, and until it is removed explicitly.
 */
export class NetworkNamespaces {
  readonly #dir: string;
  /** Tasks whose namespaces are completely set up. */
  readonly #joined = new Set<string>();

  constructor(dir: string) {
    this.#dir = dir;
  }

  /**
   * The file of the task's namespace, which is created if missing, with its loopback interface up and with
   * `interfaces`. Throws `failed-precondition` if iproute2 is missing, `unavailable` while a network does not exist
   * here.
   */
  async open(taskId: string, interfaces: readonly TaskInterface[]): Promise<string> {
    const path = join(this.#dir, taskId);
    if (this.#joined.has(taskId)) return path;
    if (this.path(taskId) === "") {
      mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
      closeSync(openSync(path, "w", 0o600));
    }
    await joinOverlays(path, interfaces);
    this.#joined.add(taskId);
    return path;
  }

  /** Disconnects an ended task from its networks: its addresses may be assigned again at any time. */
  async leave(taskId: string): Promise<void> {
    this.#joined.delete(taskId);
    const path = this.path(taskId);
    if (path !== "") await runScript(enterNetwork(path), LEAVE_SCRIPT);
  }

  /** File of the task's namespace; empty if it has none. */
  path(taskId: string): string {
    const path = join(this.#dir, taskId);
    const stat = statSync(path, { throwIfNoEntry: false });
    // A different device means that the namespace is mounted. After a reboot only the plain file is left.
    return stat && stat.dev !== statSync(this.#dir).dev ? path : "";
  }

  /** Ids of the tasks that have a namespace, or had one before a reboot. */
  tasks(): readonly string[] {
    return existsSync(this.#dir) ? readdirSync(this.#dir) : [];
  }

  /** Unmounts the namespace; the kernel deletes it with its last process. */
  async remove(taskId: string): Promise<void> {
    await this.leave(taskId);
    const path = join(this.#dir, taskId);
    if (this.path(taskId) !== "") await runProgram(["umount", "--lazy", path], BRIEF);
    rmSync(path, { force: true });
  }
}

/** Creates the namespace on its file unless it is there, and connects it. May be called again. */
async function joinOverlays(
  namespace: string,
  interfaces: readonly TaskInterface[],
): Promise<void> {
  const enter = [isNamespace(namespace) ? "nsenter" : "unshare", `--net=${namespace}`, "--"];
  try {
    await runScript(enter, joinScript(namespace, interfaces, interfaces[0]?.fabric ?? ""));
  } catch (error) {
    const isGone = interfaces.some(({ fabric }) => !isNamespace(fabric));
    const cause = isGone
      ? "this node's overlays are not set up at the moment"
      : "a network namespace could not be made or joined (util-linux, iproute2 and nftables are needed)";
    const code = isGone ? "unavailable" : "failed-precondition";
    throw new SwarmError(code, `${cause}: ${messageOf(error)}. Run "swarm network doctor"`, {
      cause: error,
    });
  }
}
