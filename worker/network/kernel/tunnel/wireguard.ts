import { join } from "node:path";
import { installAdvice } from "../../../../contract/host-advice.ts";
import { localPackageManager } from "../../../../contract/local-package-manager.ts";
import type { BaseModules } from "../../../../lib/base-modules.ts";
import { messageOf, unavailable } from "../../../../lib/errors.ts";
import type { NodeNetworking } from "../../../../proto/generated.ts";
import { findMarked, signalProcess } from "../../../runtime/proc.ts";
import { Detached } from "../../pause-process.ts";
import type { Switched } from "../local-overlay.ts";
import { TUNNEL } from "../names.ts";
import type { Tools } from "../tools.ts";
import { openKey, publicKeyOf, storeKey, type StoredKey } from "./key-file.ts";

const KEY_FILE = "key.json";
const USERSPACE = "wireguard-go";
const NEVER = new AbortController().signal;

interface WireGuardModules extends BaseModules {
  /** Tools that run in the host's namespace. */
  readonly tools: Tools;
}

/** The node's key, and the WireGuard that it has: the kernel's, or else `wireguard-go`. */
export class WireGuard {
  readonly #dir: string;
  readonly #modules: WireGuardModules;
  #key: StoredKey | undefined;
  #isInKernel = false;
  /** Why the node cannot encrypt; empty if it can. */
  #lacks = "";

  /** @param dir a private directory; created if missing */
  static async open(dir: string, modules: WireGuardModules): Promise<WireGuard> {
    const wireguard = new WireGuard(dir, modules);
    await wireguard.#detect();
    return wireguard;
  }

  private constructor(dir: string, modules: WireGuardModules) {
    this.#dir = dir;
    this.#modules = modules;
  }

  /** Throws `unavailable` if the node cannot encrypt. */
  get key(): StoredKey {
    if (this.#key && this.#lacks === "") return this.#key;
    throw unavailable(`this node cannot encrypt: ${this.#lacks}`);
  }

  get switched(): Switched {
    return this.#key?.switched ?? "unknown";
  }

  /** Looks again for what was missing, so that installing it needs no restart. */
  async describe(): Promise<
    Pick<NodeNetworking, "encryption" | "lacksEncryption" | "wireguardKey">
  > {
    if (this.#lacks !== "") await this.#detect();
    const encryption = this.#lacks === "";
    const wireguardKey = encryption ? publicKeyOf(this.key) : "";
    return { encryption, lacksEncryption: this.#lacks, wireguardKey };
  }

  async noteSwitched(nodeIds: readonly string[]): Promise<void> {
    const { switched } = this.key;
    if (switched === "unknown") return;
    const key = { ...this.key, switched: [...new Set([...switched, ...nodeIds])] };
    await storeKey(join(this.#dir, KEY_FILE), key);
    this.#key = key;
  }

  /** Runs `wg` in the namespace of `tools`. Its input and output may contain the private key. */
  wg(tools: Tools, args: readonly string[], input?: string): ReturnType<Tools["try"]> {
    const [program = "", ...words] = [...this.#prefix, "wg", ...args];
    return tools.try(program, words, input);
  }

  /** Creates the interface in the host's namespace, where its UDP socket stays. `wireguard-go` ends when the interface is deleted. */
  async addInterface(): Promise<void> {
    const { tools, clock } = this.#modules;
    if (this.#isInKernel) {
      await tools.run("ip", ["link", "add", TUNNEL, "type", "wireguard"]);
      return;
    }
    const program = ["env", "WG_PROCESS_FOREGROUND=1", USERSPACE, TUNNEL];
    const started = new Detached([...tools.enter, ...this.#prefix, ...program], this.#dir);
    const answers = async (): Promise<boolean> =>
      (await this.wg(tools, ["show", TUNNEL, "listen-port"])).failure === null;
    const failure = await started.until(answers, clock, NEVER);
    if (failure !== "") throw unavailable(`${USERSPACE} does not start: ${failure}`);
  }

  /** Ends a `wireguard-go` that has outlived its interface, or hangs. */
  async endProcess(): Promise<void> {
    for (const { pid } of await findMarked(this.#dir)) signalProcess(pid, "SIGKILL");
  }

  /**
   * `wireguard-go` has its control socket at a fixed path below /run. An ordinary user cannot write there, and several nodes
   * on one machine would share it. So both programs see the node's own directory in its place.
   */
  get #prefix(): readonly string[] {
    if (this.#isInKernel) return [];
    const script = 'mount --no-mtab --bind "$0" /run && exec "$@"';
    return ["unshare", "--mount", "--propagation", "slave", "--", "sh", "-c", script, this.#dir];
  }

  async #detect(): Promise<void> {
    const { tools } = this.#modules;
    try {
      this.#key ??= await openKey(join(this.#dir, KEY_FILE), this.#modules);
    } catch (error) {
      this.#lacks = `its key cannot be read or stored: ${messageOf(error)}`;
      return;
    }
    const failureOf = async (...command: readonly string[]): Promise<string | null> =>
      (await tools.try("unshare", ["--net", "--", "ip", ...command])).failure;
    this.#isInKernel = (await failureOf("link", "add", TUNNEL, "type", "wireguard")) === null;
    const noTun = this.#isInKernel ? null : await failureOf("tuntap", "add", "mode", "tun");
    const missing: string[] = [];
    for (const program of this.#isInKernel ? ["wg"] : ["wg", USERSPACE])
      if ((await tools.try("command", ["-v", program])).failure !== null) missing.push(program);
    if (missing.length > 0) this.#lacks = installAdvice(localPackageManager(), missing);
    else if (noTun === null) this.#lacks = "";
    else
      this.#lacks = `the kernel has neither WireGuard nor TUN interfaces (${noTun}): run \`modprobe tun\``;
  }
}
