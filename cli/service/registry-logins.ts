import { join } from "node:path";
import type { RegistryLogins } from "../../client/calls/pin-image.ts";
import { registryAt } from "../../lib/docker-api/image.ts";
import type { RegistryLogin } from "../../lib/docker-api/stack-types.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { readText, type Context } from "../context.ts";

/** What `docker login` stores for a registry. `auth` is `username:password` in base64. */
interface Stored extends RegistryLogin {
  readonly auth?: string;
}

type Auths = Readonly<Record<string, Stored | null>>;

function loginOf({
  auth,
  username,
  password,
  identitytoken,
  registrytoken,
}: Stored): RegistryLogin | undefined {
  const [name, ...rest] = Buffer.from(auth ?? "", "base64")
    .toString()
    .split(":");
  const login = {
    ...(auth ? { username: name, password: rest.join(":") } : { username, password }),
    identitytoken,
    registrytoken,
  };
  return Object.values(login).some(Boolean) ? login : undefined;
}

async function readAuths(context: Context): Promise<Auths> {
  const { env } = context;
  const file = join(env["DOCKER_CONFIG"] ?? join(env["HOME"] ?? "", ".docker"), "config.json");
  try {
    const text = (await readText(file, context)).trim() || "{}";
    return (JSON.parse(text) as { readonly auths?: Auths } | null)?.auths ?? {};
  } catch (error) {
    if (isSwarmError(error, "not-found")) return {};
    // Omit the parser's message: it could quote credentials.
    if (error instanceof SyntaxError) throw new SwarmError("invalid", `${file} is not valid JSON`);
    throw error;
  }
}

/** The user's logins in docker's configuration file. Warns once per registry without a login. */
export async function readLogins(context: Context): Promise<RegistryLogins> {
  const auths = await readAuths(context);
  const missed = new Set<string>();
  return (registry) => {
    const keys = [registry, ...Object.keys(auths).filter((key) => registryAt(key) === registry)];
    const login = keys.map((key) => loginOf(auths[key] ?? {})).find(Boolean);
    if (login || missed.has(registry)) return login;
    missed.add(registry);
    context.err.write(
      `No credentials for ${registry} in docker's configuration, so none are sent. ` +
        'Credential helpers are not supported: use "docker login" without one.\n',
    );
    return undefined;
  };
}
