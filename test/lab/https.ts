/** Stock Caddy as the proxy's default image, and Pebble as the certificate authority, on the machines of a lab. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { CADDY_IMAGE } from "../../contract/sites/caddy-image.ts";
import { makeBusyboxTar } from "../docker/busybox-image.ts";
import { until } from "../system/until.ts";
import type { Machine } from "./machine.ts";

/** The directory with the program `caddy`, which must be 2.8 or later. */
const PROXIES = process.env["SKEP_PROXIES"] ?? "";
const PEBBLE = "/usr/bin/pebble";

/** Why these tests cannot run here; empty if they can. */
export function missingForHttps(): string {
  if (PROXIES === "") return "SKEP_PROXIES names no directory with caddy";
  return fs.existsSync(PEBBLE) ? "" : "Debian's package pebble is not installed";
}

/** Like the official image, it has a BusyBox and `caddy` in its PATH. */
export async function addCaddy(machine: Machine, dir: string): Promise<void> {
  const own = fs.mkdtempSync(join(dir, "caddy-"));
  const tar = await makeBusyboxTar(own);
  const root = join(own, "rootfs");
  fs.symlinkSync("busybox", join(root, "bin/mv"));
  fs.copyFileSync(join(PROXIES, "caddy"), join(root, "bin/caddy"));
  // conda-forge's build needs the loader, but no library.
  execFileSync("sh", ["-c", 'cp --parents --dereference /lib64/ld-* "$0"', root]);
  execFileSync("tar", ["-C", root, "-cf", tar, "."]);
  await machine.copy([tar]);
  await machine.run(`docker import image.tar ${CADDY_IMAGE} && rm image.tar`);
  fs.rmSync(own, { recursive: true });
}

/**
 * Starts Pebble as the unit `pebble`. It finds names in its machine's /etc/hosts.
 * Returns its directory's URL, the CA of that URL, and the root of the certificates that it issues.
 */
export async function startPebble(machine: Machine, address: string, lifetimeS: number) {
  await machine.copy([PEBBLE]);
  const key = [
    "-newkey",
    "ec",
    "-pkeyopt",
    "ec_paramgen_curve:P-256",
    "-nodes",
    "-keyout",
    machine.file("/root/pebble.key"),
  ];
  const subject = ["-subj", "/CN=pebble", "-addext", `subjectAltName=IP:${address}`];
  const ca = execFileSync("openssl", ["req", "-x509", ...key, ...subject], {
    stdio: "pipe",
  }).toString();
  machine.write("/root/pebble.crt", ca);
  const pebble = {
    listenAddress: ":14000",
    managementListenAddress: ":15000",
    certificate: "/root/pebble.crt",
    privateKey: "/root/pebble.key",
    httpPort: 80,
    tlsPort: 443,
    certificateValidityPeriod: lifetimeS,
  };
  machine.write("/root/pebble.json", JSON.stringify({ pebble }));
  // It waits some seconds before it checks a challenge, which gives a test time to kill the leader. Each order has one.
  await machine.run(
    "systemd-run --unit pebble --setenv PEBBLE_VA_SLEEPTIME=4 --setenv PEBBLE_AUTHZREUSE=0 /root/pebble -config /root/pebble.json",
  );
  const root = await until("Pebble answers", () =>
    machine.run(`curl -fsS --cacert pebble.crt https://${address}:15000/roots/0`),
  );
  return { directory: `https://${address}:14000/dir`, ca, root };
}
