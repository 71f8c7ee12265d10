import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";

/** The demo's image, imported without a registry: this machine's Node and the replica's program. */
export const DEMO_IMAGE = "skep-demo:latest";

/** Path of the replica's program inside the image. */
export const REPLICA_IN_IMAGE = path.join(import.meta.dirname, "replica.js");

/** The replica's port inside its container. */
export const TARGET_PORT = 8080;

/**
 * Without a health check, a container would get requests before its program listens. If the nodes use loopback
 * addresses, Docker accepts such connections and then breaks them.
 */
const HEALTH_CHECK = `HEALTHCHECK --interval=2s --retries=5 CMD ${JSON.stringify([
  "/node",
  "-e",
  `require("net").connect(${TARGET_PORT}, "127.0.0.1", () => process.exit(0)).on("error", () => process.exit(1))`,
])}`;

/**
 * Creates {@link DEMO_IMAGE} on the local Docker Engine from files of this machine: the node executable, its shared
 * libraries and the replica.
 */
export async function importImage(): Promise<void> {
  const script = `
    set -e
    libs=$(ldd "$1" | grep -o '/[^ )]*')
    ln -sf "$1" "$3/node"
    tar -chf - --transform "s|^$3/node|node|;s|^/||" -P "$3/node" $libs "$2" "$(dirname "$2")/../package.json" |
      docker import --change 'CMD ["/node"]' --change "$5" - "$4"`;
  const scratch = fs.mkdtempSync(path.join(os.tmpdir(), "skep-image-"));
  const args = [
    "-c",
    script,
    "sh",
    process.execPath,
    REPLICA_IN_IMAGE,
    scratch,
    DEMO_IMAGE,
    HEALTH_CHECK,
  ];
  const child = spawn("sh", args, { stdio: ["ignore", "ignore", "pipe"] });
  const errors: Buffer[] = [];
  child.stderr.on("data", (chunk: Buffer) => errors.push(chunk));
  const [code] = (await once(child, "close")) as [number | null];
  fs.rmSync(scratch, { recursive: true, force: true });
  if (code !== 0) {
    const said = Buffer.concat(errors).toString().trim();
    throw new Error(`cannot create the demo's image: ${said}. Is the Docker Engine running?`);
  }
}

/** Removes the demo's image from the local Docker Engine. */
export async function removeImage(): Promise<void> {
  const child = spawn("docker", ["image", "rm", "--force", DEMO_IMAGE], { stdio: "ignore" });
  await once(child, "close");
}
