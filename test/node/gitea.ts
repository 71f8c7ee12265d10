/** A real Gitea with one user, as an OpenID provider. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { createTestCa } from "../fakes/certificates.ts";

const GITEA = process.env["SKEP_GITEA"] ?? "";
/** Gitea refuses to run as root. */
const AS_NOBODY = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"];

export const ADA = { name: "ada", email: "ada@example.com", password: "correct-horse-battery" };

export const missingForGitea = (): string => (GITEA === "" ? "needs Gitea in SKEP_GITEA" : "");

export interface Gitea {
  readonly issuer: string;
  readonly ca: string;
  close(): Promise<void>;
}

interface Place {
  /** The name in its certificate, which must lead to `address`. */
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** A command that enters the network which has `address`. */
  readonly enter?: readonly string[];
}

/** It does not answer yet when this resolves. */
export async function startGitea({ name, address, port, enter = [] }: Place): Promise<Gitea> {
  const dir = await mkdtemp(join(tmpdir(), "skep-gitea-"));
  const issuer = `https://${name}:${port}`;
  const { roots, certificate, key } = await (await createTestCa()).issue({ nodeId: name });
  const ini = `[server]
    PROTOCOL = https
    HTTP_ADDR = ${address}
    HTTP_PORT = ${port}
    ROOT_URL = ${issuer}/
    CERT_FILE = ${dir}/cert
    KEY_FILE = ${dir}/key
    DISABLE_SSH = true
    OFFLINE_MODE = true
    [database]
    DB_TYPE = sqlite3
    [security]
    INSTALL_LOCK = true
    [cron.update_checker]
    ENABLED = false\n`;
  for (const [file, content] of Object.entries({ cert: certificate, key, ini }))
    await writeFile(join(dir, file), content);
  const isRoot = process.getuid?.() === 0;
  if (isRoot) await promisify(execFile)("chown", ["-R", "nobody", dir]);
  const options = { cwd: dir, env: { HOME: dir, PATH: process.env["PATH"], GITEA_WORK_DIR: dir } };
  const [program, ...prefix] = [...enter, ...(isRoot ? AS_NOBODY : []), GITEA];
  const args = (line: string): string[] => [
    ...prefix,
    "--config",
    `${dir}/ini`,
    ...line.split(" "),
  ];
  const user = `--username ${ADA.name} --email ${ADA.email} --password ${ADA.password}`;
  for (const line of ["migrate", `admin user create ${user} --must-change-password=false`])
    await promisify(execFile)(program, args(line), options);
  const server = spawn(program, args("web"), { ...options, stdio: "ignore" });
  return {
    issuer,
    ca: roots,
    async close() {
      if (server.kill("SIGKILL")) await once(server, "exit");
      await rm(dir, { recursive: true });
    },
  };
}
