import { readdir, readFile, readlink } from "node:fs/promises";
import { LISTENS } from "../../runtime/listened-ports.ts";

/** Ports that a node reports; the lowest first. */
const PORTS_MAX = 256;
/** Clients get their ports from here on. */
const EPHEMERAL_MIN = 32_768;
const LOOPBACK = /^(?:[0-9A-F]{6}7F|0{24}01000000)$/;

interface BoundSocket {
  readonly port: number;
  readonly protocol: string;
  readonly inode: string;
}

/** A host may have no IPv6, and a descriptor may be closed meanwhile. */
const orEmpty = (text: Promise<string>): Promise<string> => text.catch(() => "");

/**
 * Finds the ports of the host's other programs. The kernel sends the clients of a published port to tasks even if a
 * program listens on it, so managers have to know them.
 */
export class HostPorts {
  readonly #proc: string;
  /** The sockets of the last reading by inode, and whether each is swarmd's own. */
  #known: ReadonlyMap<string, boolean> | undefined;

  /** `proc` is the directory of this process in `/proc`. */
  constructor(proc = "/proc/self") {
    this.#proc = proc;
  }

  /** Such as `22/tcp`. A change is a Raft write, so a new ephemeral port counts only from its second reading. */
  async read(): Promise<readonly string[]> {
    const sockets = [...(await this.#sockets("tcp")), ...(await this.#sockets("udp"))];
    const before = this.#known;
    const own = sockets.every(({ inode }) => before?.has(inode))
      ? undefined
      : await this.#ownFiles();
    const isOwn = (inode: string): boolean =>
      before?.get(inode) ?? own?.has(`socket:[${inode}]`) ?? false;
    this.#known = new Map(sockets.map(({ inode }) => [inode, isOwn(inode)]));
    const names = sockets
      .filter(
        ({ inode, port }) =>
          !isOwn(inode) && (port < EPHEMERAL_MIN || (before?.has(inode) ?? true)),
      )
      .toSorted((a, b) => a.port - b.port)
      .map(({ port, protocol }) => `${port}/${protocol}`);
    return [...new Set(names)].slice(0, PORTS_MAX);
  }

  async #sockets(protocol: keyof typeof LISTENS): Promise<readonly BoundSocket[]> {
    const tables = await Promise.all(
      ["", "6"].map((family) =>
        orEmpty(readFile(`${this.#proc}/net/${protocol}${family}`, "latin1")),
      ),
    );
    const line = new RegExp(
      String.raw`: (\w+):(\w+) \S+ ${LISTENS[protocol]}(?: +\S+){5} +(\d+)`,
      "g",
    );
    return [...tables.join("").matchAll(line)].flatMap(([, address = "", hex = "", inode = ""]) => {
      const port = Number.parseInt(hex, 16);
      return port >= EPHEMERAL_MIN && LOOPBACK.test(address) ? [] : { port, protocol, inode };
    });
  }

  async #ownFiles(): Promise<ReadonlySet<string>> {
    const files = new Set<string>();
    // If swarmd has no free descriptor to list its files with, its own ports count as those of other programs.
    for (const fd of await readdir(`${this.#proc}/fd`).catch(() => []))
      files.add(await orEmpty(readlink(`${this.#proc}/fd/${fd}`)));
    return files;
  }
}
