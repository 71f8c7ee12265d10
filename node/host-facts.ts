import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import type { HostAddress, HostInfo } from "../api/swarm-node.ts";
import { isErrnoException } from "../lib/errno.ts";
import { unavailable } from "../lib/errors.ts";
import { localPackageManager } from "../contract/local-package-manager.ts";
import { splitHostPort } from "../lib/host-port.ts";

/** Timeout for finding the local address, milliseconds. */
const CONNECT_LIMIT_MS = 5_000;

/** Operating systems that Go and Node name differently. */
const GO_OS: Readonly<Record<string, string>> = { win32: "windows", sunos: "solaris" };

function operatingSystem(): string {
  try {
    const release = fs.readFileSync("/etc/os-release", "utf8");
    const name = /^PRETTY_NAME="?([^"\n]*)"?$/m.exec(release)?.[1];
    if (name) return name;
  } catch {
    // Not every system has the file. Fall back to the kernel's name.
  }
  return `${os.type()} ${os.release()}`;
}

export function hostFacts(
  told: Pick<HostInfo, "hostname" | "version" | "labels" | "runtimes" | "stateDir">,
): HostInfo {
  return {
    ...told,
    operatingSystem: operatingSystem(),
    packageManager: localPackageManager(),
    kernelVersion: os.release(),
    architecture: os.machine(),
    os: GO_OS[process.platform] ?? process.platform,
    cpus: os.availableParallelism(),
    memoryBytes: os.totalmem(),
  };
}

/** Current addresses of the machine's interfaces, without link-local ones. */
export function hostAddresses(): readonly HostAddress[] {
  return Object.entries(os.networkInterfaces()).flatMap(([name, entries]) =>
    (entries ?? [])
      .filter(({ address }) => !address.startsWith("fe80:") && !address.startsWith("169.254."))
      .map(({ address, internal }) => ({ name, address, internal })),
  );
}

/** Listens for a moment, and returns why that fails; undefined if it works. */
export function listenError(host: string, port: number): Promise<Error | undefined> {
  return new Promise((resolve) => {
    const probe = net.createServer((socket) => socket.destroy());
    probe.once("error", resolve);
    probe.listen({ host, port }, () => probe.close(() => resolve(undefined)));
  });
}

/** Whether nothing can listen on `host` because the machine does not have that address, or cannot use it yet. */
export async function isAbsent(host: string): Promise<boolean> {
  return isErrnoException(await listenError(host, 0), "EADDRNOTAVAIL");
}

/** The local address of a connection to `addr` (`host:port`), which others can use to reach this machine. */
export function localAddressTowards(addr: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = net.connect({ ...splitHostPort(addr) });
    socket.setTimeout(CONNECT_LIMIT_MS, () => socket.destroy(new Error("timed out")));
    socket.once("error", (cause) => {
      const text = `cannot find the address of this machine that ${addr} can reach: set it with --advertise-addr`;
      reject(unavailable(text, { cause }));
    });
    socket.once("connect", () => {
      resolve(socket.localAddress ?? "127.0.0.1");
      socket.destroy();
    });
  });
}
