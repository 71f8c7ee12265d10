import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

/** From Debian's package `openssh-client`. The machines' image has only the server. */
const SSH = "/usr/bin/ssh";

/** Lets root on each of the machines log in to all of them. */
export async function allowSsh(site: Site, machines: readonly Machine[]): Promise<void> {
  const key = path.join(site.dir, "id_ed25519");
  if (!fs.existsSync(key)) execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
  for (const machine of machines) {
    machine.write("/root/.ssh/config", "StrictHostKeyChecking accept-new\nLogLevel ERROR\n");
    machine.write("/root/.ssh/authorized_keys", fs.readFileSync(`${key}.pub`, "utf8"));
    await machine.copy([key], "/root/.ssh");
    await machine.copy([SSH], "/usr/local/bin");
  }
}
