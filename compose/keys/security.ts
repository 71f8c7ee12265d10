import { withContainer } from "../../contract/api/extra-containers.ts";
import type { Privileges, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed } from "./edit.ts";

/** Options that only restate every container's defaults. */
const DEFAULTS = /^(?:no-new-privileges[:=]false|seccomp[:=]builtin|apparmor[:=]docker-default)$/;
const NO_NEW_PRIVILEGES = /^no-new-privileges(?:[:=]true)?$/;
/** Options that can leave a container with less protection than others. */
const PRIVILEGED =
  /^(?:seccomp[:=].+|apparmor[:=]unconfined|label[:=](?:disable|(?:user|role|type|level):.+))$/;

function seccompOf(path: string, service: Section, context: ServiceContext): Privileges {
  if (path === "unconfined") return { Seccomp: { Mode: "unconfined" } };
  const text = context.readText(path, service.place("security_opt"));
  try {
    const Profile = Buffer.from(JSON.stringify(JSON.parse(text ?? ""))).toString("base64");
    return { Seccomp: { Mode: "custom", Profile } };
  } catch {
    const why =
      text === undefined ? `there is no file ${path}` : `the seccomp profile ${path} is not JSON`;
    service.error("security_opt", why);
    return {};
  }
}

/** The entries of `security_opt` that need `--allow-privileged`. */
export function withLessProtection(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  let privileges: Privileges = spec.TaskTemplate.ContainerSpec?.Privileges ?? {};
  for (const option of new Set(service.texts("security_opt"))) {
    if (
      DEFAULTS.test(option) ||
      !PRIVILEGED.test(option) ||
      !isAllowed(service, "security_opt", context, option)
    )
      continue;
    const [, name, value = ""] = /^(\w+)[:=](.*)$/.exec(option) ?? [];
    const [, field = "", label] = /^(\w+):(.*)$/.exec(value) ?? [];
    const capitalized = field.charAt(0).toUpperCase() + field.slice(1);
    const selinux = label === undefined ? { Disable: true } : { [capitalized]: label };
    privileges = {
      ...privileges,
      ...(name === "seccomp" && seccompOf(value, service, context)),
      ...(name === "apparmor" && { AppArmor: { Mode: "disabled" } }),
      ...(name === "label" && { SELinuxContext: { ...privileges.SELinuxContext, ...selinux } }),
    };
  }
  return withContainer(spec, { Privileges: privileges });
}

/** The other entries of `security_opt`. */
export function withMoreProtection(spec: ServiceSpec, service: Section): ServiceSpec {
  const options = service.texts("security_opt");
  for (const option of options)
    if (![DEFAULTS, NO_NEW_PRIVILEGES, PRIVILEGED].some((known) => known.test(option)))
      service.warn("security_opt", `"${option}" has no effect in a swarm`);
  if (!options.some((option) => NO_NEW_PRIVILEGES.test(option))) return spec;
  const { Privileges: before } = spec.TaskTemplate.ContainerSpec ?? {};
  return withContainer(spec, { Privileges: { ...before, NoNewPrivileges: true } });
}
