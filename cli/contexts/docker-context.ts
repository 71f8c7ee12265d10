import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import path from "node:path";
import { SwarmError } from "../../lib/errors.ts";
import { readJsonSync } from "../../lib/stored-json.ts";
import type { Context } from "../context.ts";
import type { SavedContext } from "./saved-context.ts";

/** The part of docker's `meta.json` that says how to reach its engine. */
interface DockerMeta {
  readonly Metadata?: { readonly Description?: string };
  readonly Endpoints?: {
    readonly docker?: { readonly Host?: string; readonly SkipTLSVerify?: boolean };
  };
}

export function dockerFolders(
  name: string,
  env: Context["env"],
): { readonly meta: string; readonly tls: string } {
  const config = env["DOCKER_CONFIG"] || path.join(env["HOME"] ?? "", ".docker");
  const id = createHash("sha256").update(name).digest("hex");
  return {
    meta: path.join(config, "contexts/meta", id),
    tls: path.join(config, "contexts/tls", id),
  };
}

/**
 * Reads a context that `docker context create` has made. Its certificates and key stay in docker's folder. Throws
 * `not-found`, and `unimplemented` for one that does not verify the server's certificate.
 */
export function readDockerContext(name: string, env: Context["env"]): SavedContext {
  const folders = dockerFolders(name, env);
  const { Metadata, Endpoints } = readMeta(folders.meta, name);
  const { Host = "", SkipTLSVerify } = Endpoints?.docker ?? {};
  if (SkipTLSVerify)
    throw new SwarmError(
      "unimplemented",
      `docker's context ${name} does not verify the server's certificate, which swarm always does`,
    );
  const tls = (file: string): string | undefined => {
    const full = path.join(folders.tls, "docker", file);
    return existsSync(full) ? full : undefined;
  };
  const certificates = { ca: tls("ca.pem"), cert: tls("cert.pem"), key: tls("key.pem") };
  return {
    host: Host,
    ...(Metadata?.Description && { description: Metadata.Description }),
    ...(Object.values(certificates).some(Boolean) && { certificates }),
  };
}

function readMeta(folder: string, name: string): DockerMeta {
  const advice = `Create the context again: docker context rm ${name}`;
  const meta = readJsonSync<DockerMeta>(path.join(folder, "meta.json"), { advice });
  if (meta) return meta;
  throw new SwarmError(
    "not-found",
    `docker has no context ${name} in ${path.dirname(folder)}: "docker context ls" lists them`,
  );
}
