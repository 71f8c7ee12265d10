/** A task's registry credentials: base64url JSON, in the format of X-Registry-Auth. */
import { registryOf } from "../contract/api/image.ts";
import { invalid } from "../lib/errors.ts";
import type { ContainerSpec } from "../proto/generated.ts";

/** The login for the main container's registry. `others` has those for the registries of the other containers. */
type Logins = { readonly others?: Readonly<Record<string, object>> };

function parse(registryAuth: string): Logins | undefined {
  if (registryAuth === "") return undefined;
  try {
    return JSON.parse(Buffer.from(registryAuth, "base64url").toString("utf8"));
  } catch {
    // The parser's own message would quote from the credentials.
    throw invalid("the registry credentials of the service are not JSON");
  }
}

/** The login that the engine gets. */
export function authOf(registryAuth: string): object | undefined {
  const logins = parse(registryAuth);
  if (!logins) return undefined;
  const { others: _, ...own } = logins;
  return own;
}

/** The credentials for the image of a sidecar or init step. No login is sent to another registry than its own. */
export function registryAuthFor(image: string, main: ContainerSpec): string {
  const registry = registryOf(image);
  if (registry === registryOf(main.image)) return main.registryAuth;
  try {
    const login = parse(main.registryAuth)?.others?.[registry];
    return login ? Buffer.from(JSON.stringify(login)).toString("base64url") : "";
  } catch {
    return ""; // the pull of the main image reports it
  }
}
