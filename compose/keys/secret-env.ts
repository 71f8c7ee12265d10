/** `VARIABLE: secret://NAME` in an environment. */
import { withContainer } from "../../contract/api/extra-containers.ts";
import type { SecretReference, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { withEntries } from "./edit.ts";

/** The secret that an entry of an environment refers to. A name that the files do not define causes a warning. */
export function secretIn(
  entry: string,
  section: Section,
  context: ServiceContext,
): { readonly variable: string; readonly key: string; readonly name: string } | undefined {
  const [, variable, key = ""] = /^([^=]+)=secret:\/\/(.*)$/s.exec(entry) ?? [];
  if (variable === undefined) return undefined;
  const secret = context.file("secrets", key);
  if (secret) return { variable, key, name: secret.name };
  // Only a warning, because the service's program may itself understand a `secret://` URL.
  section.warn(
    "environment",
    `${variable} is passed on as it is written, because the name after secret:// is not defined under the top-level secrets`,
    "undefined-reference",
  );
  return undefined;
}

const pathOf = (target = ""): string => target.replace(/^(?!\/)/, "/run/secrets/");

/**
 * Moves the `secret://` variables to the label `skep.secret-env`, and mounts their secrets where they are not mounted
 * yet. `inherited` has the secrets that an init step gets from the main container.
 */
export function withSecretVariables(
  spec: ServiceSpec,
  section: Section,
  context: ServiceContext,
  inherited: readonly SecretReference[] = [],
): ServiceSpec {
  const { Env = [], Secrets = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const own = new Set(Secrets);
  const byPath = new Map([...inherited, ...Secrets].map((one) => [pathOf(one.File?.Name), one]));
  const byName = new Map([...byPath.values()].map((one) => [one.SecretName, one]));
  const [plain, variables]: [string[], string[]] = [[], []];
  for (const entry of Env) {
    const secret = secretIn(entry, section, context);
    if (!secret) {
      plain.push(entry);
      continue;
    }
    const { variable, key, name } = secret;
    if (!byName.has(name) && byPath.has(pathOf(key)))
      section.error(
        "environment",
        `${variable} needs the secret ${key}, but another one is mounted at ${pathOf(key)}: list ${key} under secrets, with a target`,
      );
    const File = { Name: key, UID: "0", GID: "0", Mode: 0o444 };
    const reference = byName.get(name) ?? { File, SecretID: "", SecretName: name };
    byName.set(name, reference);
    own.add(reference);
    variables.push(`${variable}=${reference.File?.Name}`);
  }
  if (variables.length === 0) return spec;
  const mounted = withContainer(spec, { Env: plain, Secrets: [...own] });
  return withEntries(mounted, "skep.secret-env", variables);
}
