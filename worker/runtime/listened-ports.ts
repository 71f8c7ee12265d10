import { readFile } from "node:fs/promises";

/** Socket state TCP_LISTEN in `/proc/net/tcp`. */
const LISTENS = "0A";
/** 127.0.0.0/8 and ::1 as `/proc/net/tcp` and `tcp6` print them: each 32-bit word in host byte order. */
const LOOPBACK = /^(?:[0-9A-F]{6}7F|0{24}01000000)$/;

/**
 * TCP ports on which a network namespace listens for connections from outside, read from the text of its
 * `/proc/net/tcp` and `tcp6`. Sockets on loopback addresses do not count.
 */
export function listenedPorts(table: string): ReadonlySet<number> {
  const ports = new Set<number>();
  for (const line of table.split("\n")) {
    const [, local = "", , state] = line.trim().split(/\s+/);
    const [address = "", port = ""] = local.split(":");
    if (state === LISTENS && !LOOPBACK.test(address)) ports.add(Number.parseInt(port, 16));
  }
  return ports;
}

/** The same for the network namespace of a process. Rejects if the process has ended. */
export async function listenedPortsOf(pid: number): Promise<ReadonlySet<number>> {
  const read = (name: string): Promise<string> => readFile(`/proc/${pid}/net/${name}`, "latin1");
  // The host may have no IPv6. If the process has just ended, the second read fails too.
  const tables = [await read("tcp6").catch(() => ""), await read("tcp")];
  return listenedPorts(tables.join("\n"));
}
