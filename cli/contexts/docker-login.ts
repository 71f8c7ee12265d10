/** The contexts that `swarm login` makes for the docker CLI. */
import { createPublicKey } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import path from "node:path";
import { send, type Api } from "../../client/api.ts";
import type { FoundManager } from "../../client/transport/find-manager.ts";
import type { Grant } from "../../contract/api/access-types.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { loginCertificate, newLoginKey } from "../../contract/login-certificate.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import type { Context } from "../context.ts";
import { dockerFolders } from "./docker-context.ts";
import { storeFile } from "./write-context.ts";

/** The description that marks a docker context as made by this login. No other context is replaced or removed. */
const descriptionOf = (login: string): string => `swarm login ${login}`;

/** The name of the context for each team; a role in the whole swarm has one too. */
export function dockerContextsOf(
  login: string,
  grants: readonly Grant[],
): ReadonlyMap<string, string> {
  return new Map(grants.map(({ Team = "" }) => [Team, Team === "" ? login : `${login}-${Team}`]));
}

/** Removes those of `names` that belong to `login`. */
export function removeDockerContexts(
  login: string,
  names: Iterable<string>,
  env: Context["env"],
): void {
  for (const name of names) {
    const { meta, tls } = dockerFolders(name, env);
    if (readIfThere(path.join(meta, "meta.json"))?.includes(JSON.stringify(descriptionOf(login))))
      for (const folder of [meta, tls]) rmSync(folder, { recursive: true, force: true });
  }
}

/** Registers a new key with the login of `api`, and writes the contexts of {@link dockerContextsOf}. */
export async function writeDockerContexts(
  login: string,
  names: ReadonlyMap<string, string>,
  { api, endpoint, certificates: { ca } }: FoundManager & { readonly api: Api },
  env: Context["env"],
): Promise<void> {
  if (!env["DOCKER_CONFIG"] && !env["HOME"]) throw invalid("neither HOME nor DOCKER_CONFIG is set");
  removeDockerContexts(login, names.values(), env);
  const taken = [...names.values()].find((name) => existsSync(dockerFolders(name, env).meta));
  if (taken) throw new SwarmError("exists", `docker already has another context named ${taken}`);
  const key = newLoginKey();
  const PublicKey = createPublicKey(key).export({ type: "spki", format: "pem" }).toString();
  await send(api, "POST /skep/v1/login/keys", { body: { PublicKey } });
  for (const [team, Name] of names) {
    const { meta, tls } = dockerFolders(Name, env);
    if (ca) storeFile(path.join(tls, "docker/ca.pem"), ca.toString());
    storeFile(path.join(tls, "docker/cert.pem"), loginCertificate(key, team));
    storeFile(
      path.join(tls, "docker/key.pem"),
      key.export({ type: "pkcs8", format: "pem" }).toString(),
    );
    const Endpoints = { docker: { Host: endpoint.url, SkipTLSVerify: false } };
    storeFile(
      path.join(meta, "meta.json"),
      JSON.stringify({ Name, Metadata: { Description: descriptionOf(login) }, Endpoints }),
    );
  }
}
