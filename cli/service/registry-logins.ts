import { join } from "node:path";
import { Readable } from "node:stream";
import type { RegistryLogins } from "../../client/calls/pin-image.ts";
import { registryAt } from "../../contract/api/image.ts";
import type { RegistryLogin } from "../../contract/api/stack-types.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, invalid, isSwarmError, messageOf } from "../../lib/errors.ts";
import { BRIEF, tryProgram } from "../../lib/run-program.ts";
import { readText, type Context } from "../context.ts";

/** What `docker login` stores for a registry. `auth` is `username:password` in base64. */
interface Stored extends RegistryLogin {
  readonly auth?: string;
}

/** The parts of Docker's config.json that are about logins. */
interface Config {
  readonly auths?: Readonly<Record<string, Stored>>;
  readonly credsStore?: string;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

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

async function readConfig(context: Context): Promise<Config> {
  const { env } = context;
  const file = join(env["DOCKER_CONFIG"] ?? join(env["HOME"] ?? "", ".docker"), "config.json");
  try {
    const text = (await readText(file, context)).trim() || "{}";
    return (JSON.parse(text) as Config | null) ?? {};
  } catch (error) {
    if (isSwarmError(error, "not-found")) return {};
    // Omit the parser's message: it could quote credentials.
    if (error instanceof SyntaxError) throw invalid(`${file} is not valid JSON`);
    throw error;
  }
}

/**
 * Gets a login from a credential helper, by the protocol of docker/docker-credential-helpers. The message of a helper's
 * failure never quotes a login.
 */
async function askHelper(
  program: string,
  registry: string,
  { env, signal }: Context,
): Promise<RegistryLogin | undefined> {
  const options = { ...BRIEF, env, signal, input: Readable.from([registry]) };
  const { code, out, messages } = await tryProgram([program, "get"], options);
  if (out.trim() === "credentials not found in native keychain") return undefined;
  // A helper prints its errors on standard output too. Do not quote output that looks like JSON: it may be a login.
  const said = [out.trim(), messages].find((text) => text !== "" && !text.includes("{"));
  if (code !== 0) throw new Error(said?.split("\n")[0] ?? `exit code ${code}`);
  const { Username: username, Secret: secret } = JSON.parse(out) as Partial<Record<string, string>>;
  if (!secret) return undefined;
  return username === "<token>" ? { identitytoken: secret } : { username, password: secret };
}

/** The values for a registry in a map of Docker's configuration; first the one under its own name. */
function valuesFor<T>(registry: string, all: Readonly<Record<string, T>>): readonly T[] {
  const keys = [registry, ...Object.keys(all).filter((key) => registryAt(key) === registry)];
  return keys.flatMap((key) => all[key] ?? []);
}

/**
 * The user's logins. A credential helper comes before the file, and its failure is only a warning if the file has a login.
 * Each registry is looked up once, with a warning if it has none.
 */
export async function readLogins(context: Context): Promise<RegistryLogins> {
  const { auths, credsStore, credHelpers } = await readConfig(context);
  const lookUp = async (registry: string): Promise<RegistryLogin | undefined> => {
    let login = valuesFor(registry, auths ?? {})
      .map(loginOf)
      .find(Boolean);
    // An empty name in credHelpers exempts a registry from credsStore.
    const helper = valuesFor(registry, credHelpers ?? {})[0] ?? credsStore;
    const program = `docker-credential-${helper}`;
    try {
      if (helper) login = (await askHelper(program, registry, context)) ?? login;
    } catch (error) {
      context.signal.throwIfAborted();
      let reason = error instanceof SyntaxError ? "its reply is not JSON" : messageOf(error);
      if (isErrnoException(error, "ENOENT")) reason = "it is not in PATH";
      const text = `cannot get the login for ${registry} from ${program}: ${reason}. Next: make "docker login ${registry}" work, or remove the helper from Docker's config.json`;
      if (!login) throw failedPrecondition(text);
      context.err.write(`Using the login in Docker's config.json: ${text}\n`);
    }
    if (!login)
      context.err.write(`No credentials for ${registry}, so none are sent. Next: docker login\n`);
    return login;
  };
  const logins = new Map<string, Promise<RegistryLogin | undefined>>();
  return (registry) => {
    if (!logins.has(registry)) logins.set(registry, lookUp(registry));
    return logins.get(registry);
  };
}
