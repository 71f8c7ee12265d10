import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { librariesOf } from "./app/image.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

/** From Debian's package `openssh-client`. The machines' image has only the server. */
const SSH = "/usr/bin/ssh";

/** ssh rejects any OpenSSL version but the one it was built with, so it gets this machine's. */
const HOME = "/usr/local/lib/ssh";
const WRAPPER = `#!/bin/sh\nLD_LIBRARY_PATH=${HOME} exec ${HOME}/ssh "$@"\n`;

/** Lets root on each of the machines log in to all of them. */
export async function allowSsh(site: Site, machines: readonly Machine[]): Promise<void> {
  const key = path.join(site.dir, "id_ed25519");
  if (!fs.existsSync(key)) execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
  const crypto = (await librariesOf(SSH)).filter((library) => library.includes("libcrypto"));
  for (const machine of machines) {
    machine.write("/root/.ssh/config", "StrictHostKeyChecking accept-new\nLogLevel ERROR\n");
    machine.write("/root/.ssh/authorized_keys", fs.readFileSync(`${key}.pub`, "utf8"));
    await machine.copy([key], "/root/.ssh");
    machine.write("/usr/local/bin/ssh", WRAPPER);
    fs.chmodSync(machine.file("/usr/local/bin/ssh"), 0o755);
    fs.mkdirSync(machine.file(HOME), { recursive: true });
    for (const file of [SSH, ...crypto])
      fs.copyFileSync(file, machine.file(path.join(HOME, path.basename(file))));
  }
}
