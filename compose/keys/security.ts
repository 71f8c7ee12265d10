import { withContainer } from "../../contract/api/extra-containers.ts";
import type { Privileges, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed, mustBeAllowed } from "./edit.ts";

/** Options that only restate every container's defaults. An engine reads Booleans with Go's ParseBool. */
const DEFAULTS =
  /^(?:(?:no-new-privileges|writable-cgroups)[:=](?:0|f|F|false|False|FALSE)|seccomp[:=]builtin|apparmor[:=]docker-default)$/;
const NO_NEW_PRIVILEGES = /^no-new-privileges(?:[:=](?:1|t|T|true|True|TRUE))?$/;
/** Options that turn a protection off. */
const UNCONFINED = /^(?:(?:seccomp|apparmor)[:=]unconfined|label[:=]disable)$/;
/** Options that replace a protection, by a weaker or a stricter one. */
const PROFILES = /^(?:seccomp[:=].+|label[:=](?:user|role|type|level):.+)$/;
/** Options that only give rights, and that a swarm does not have. */
const WITHOUT_EFFECT =
  /^(?:systempaths[:=]unconfined|writable-cgroups(?:[:=](?:1|t|T|true|True|TRUE))?|credentialspec[:=].+)$/;

/** Whether an option is a profile that takes effect. An unknown one is refused, because it may be a restriction. */
function isProfile(option: string, service: Section, context: ServiceContext): boolean {
  const key = "security_opt";
  if (DEFAULTS.test(option) || NO_NEW_PRIVILEGES.test(option)) return false;
  if (UNCONFINED.test(option)) return isAllowed(service, key, context, option);
  if (PROFILES.test(option)) return mustBeAllowed(service, key, context, option);
  if (WITHOUT_EFFECT.test(option)) service.warn(key, `"${option}" has no effect in a swarm`);
  else if (option.startsWith("apparmor"))
    service.refuse(key, "remove it to get the profile docker-default", option);
  else if (option !== "") service.refuse(key, "correct or remove it", option);
  return false;
}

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

/** The entries of `security_opt` for seccomp, AppArmor and SELinux, which need `--allow-privileged`. */
export function withProfiles(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  let privileges: Privileges = spec.TaskTemplate.ContainerSpec?.Privileges ?? {};
  for (const option of new Set(service.texts("security_opt"))) {
    if (!isProfile(option, service, context)) continue;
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

/** `no-new-privileges` in `security_opt`. */
export function withNoNewPrivileges(spec: ServiceSpec, service: Section): ServiceSpec {
  if (!service.texts("security_opt").some((option) => NO_NEW_PRIVILEGES.test(option))) return spec;
  const { Privileges: before } = spec.TaskTemplate.ContainerSpec ?? {};
  return withContainer(spec, { Privileges: { ...before, NoNewPrivileges: true } });
}
