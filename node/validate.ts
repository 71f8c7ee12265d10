import { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { AccessFile } from "../api/access/access-file.ts";
import { isLoopback } from "../api/listener.ts";
import { systemClock } from "../lib/clock.ts";
import { messageOf } from "../lib/errors.ts";
import { splitHostPort } from "../lib/host-port.ts";
import { openLog } from "../lib/log.ts";
import { readBackupPassphrase } from "./backup-passphrase.ts";
import { flagError, type SwarmdOptions } from "./options.ts";
import { readTls } from "./swarmd.ts";

function checkDistinctPorts({ hosts, metricsAddr, dashboardAddr }: SwarmdOptions): void {
  const listeners = [
    ...hosts.map((host) => ["--host", /^tcp:\/\/(.*)/.exec(host)?.[1]]),
    ["--metrics-addr", metricsAddr],
    ["--dashboard-addr", dashboardAddr],
  ].flatMap(([flag = "", addr]) => (addr ? { flag, ...splitHostPort(addr) } : []));
  const isAny = (host: string): boolean => ["", "0.0.0.0", "::"].includes(host);
  for (const [at, { flag, host, port }] of listeners.entries())
    for (const other of listeners.slice(0, at))
      if (
        port !== 0 &&
        port === other.port &&
        (host === other.host || isAny(host) || isAny(other.host))
      )
        throw flagError(flag, `port ${port} is also that of ${other.flag}: choose another`);
}

/** The checks of `--validate` beyond those of single values. Opens neither the state directory nor a port. */
export async function validate(options: SwarmdOptions): Promise<void> {
  const { hosts, dashboardAddr, tls, access, backups } = options;
  const requireTls = (flag: string, addr: string | undefined): void => {
    if (addr && !tls && !isLoopback(splitHostPort(addr).host))
      throw flagError(flag, `${addr} needs TLS: set tlscacert, tlscert and tlskey`);
  };
  const check = (flag: string, work: Promise<unknown>): Promise<unknown> =>
    work.catch((error: unknown) => {
      throw flagError(flag, `cannot use ${flag}: ${messageOf(error)}`);
    });
  checkDistinctPorts(options);
  for (const host of hosts) requireTls("--host", /^tcp:\/\/(.*)/.exec(host)?.[1]);
  requireTls("--dashboard-addr", dashboardAddr);
  await check("--tlscacert, --tlscert, --tlskey", readTls(tls).then(createSecureContext));
  // TLS accepts any text as its CA, and then trusts no client.
  await check(
    "--tlscacert",
    readTls(tls).then((files) => files && new X509Certificate(files.ca)),
  );
  await check("--backup-passphrase-file", readBackupPassphrase(backups?.passphraseFile));
  if (access)
    await check("--access", AccessFile.open(access, { clock: systemClock, log: openLog({}) }));
}
