import { withContainer } from "../../contract/api/extra-containers.ts";
import { entriesOf, HOST_NAMESPACES_LABEL } from "../../contract/api/host-access.ts";
import type { Mount, ServiceSpec } from "../../contract/api/service-types.ts";
import { isHarmlessTmpfsOption } from "../../contract/api/tmpfs.ts";
import { filled, pick } from "../present.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed, normalPath, refuseOverruled, warnOverruled } from "./edit.ts";

const SHM = "/dev/shm";
/** The default options of a task's tmpfs. */
const DEFAULTS = new Set(["", "defaults", "rw", "noexec", "nosuid", "nodev"]);
/** Options that weaken the container. */
const PRIVILEGED = new Set(["suid", "dev"]);

/** `size=64m` in bytes; undefined for other options, and for a share of the memory. */
function sizeOf(option: string): number | undefined {
  const [, digits, unit = ""] = /^size=(\d{1,15})([kmg]?)b?$/i.exec(option) ?? [];
  const bytes = Number(digits) * 1024 ** ["", "k", "m", "g"].indexOf(unit.toLowerCase());
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Reads `PATH[:OPTIONS]`, as `docker run --tmpfs` takes it. */
function tmpfsOf(text: string, service: Section, context: ServiceContext): Mount | undefined {
  const [, path = "", rest = ""] = /^([^:]*):?(.*)$/s.exec(text) ?? [];
  const refuse = (why: string): undefined => {
    service.error("tmpfs", `"${text}" ${why}`);
    return undefined;
  };
  if (!path.startsWith("/") || normalPath(path) === "/" || path.includes("{{"))
    return refuse("needs an absolute path below /");
  const given = rest.split(",");
  const others: string[] = [];
  let [size, mode]: (number | undefined)[] = [];
  for (const option of given) {
    if (DEFAULTS.has(option) || option === "ro") continue;
    if (sizeOf(option) !== undefined) size = sizeOf(option);
    else if (/^mode=0?(?!0+$)[0-7]{1,4}$/.test(option))
      mode = Number.parseInt(option.slice("mode=".length), 8);
    else if (isHarmlessTmpfsOption(option)) others.push(option);
    else if (!PRIVILEGED.has(option)) return refuse(`has the unknown option ${option}`);
    else if (isAllowed(service, "tmpfs", context, option)) others.push(option);
  }
  const options = {
    ...pick("SizeBytes", size || undefined),
    ...pick("Mode", mode),
    ...filled(
      "Options",
      others.map((option) => option.split("=")),
    ),
  };
  return {
    Type: "tmpfs",
    Target: normalPath(path),
    ...(given.includes("ro") && { ReadOnly: true }),
    ...(Object.keys(options).length > 0 && { TmpfsOptions: options }),
  };
}

/** `tmpfs` and `shm_size`. Neither hides what `volumes` mounts at the same path. */
export function withTmpfs(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const { Mounts: volumes = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const taken = new Map(volumes.map((mount) => [normalPath(mount.Target ?? ""), mount]));
  const added = new Map<string, Mount>();
  for (const text of service.texts("tmpfs")) {
    if (text === "") continue;
    const mount = tmpfsOf(text, service, context);
    const target = mount?.Target ?? "";
    if (taken.has(target)) refuseOverruled(service, "tmpfs", `the volume at ${target}`);
    else if (mount) added.set(target, mount);
  }
  const size = service.bytes("shm_size");
  const shm = taken.get(SHM) ?? added.get(SHM);
  if (size && entriesOf(spec.Labels?.[HOST_NAMESPACES_LABEL]).includes("ipc"))
    service.warn(
      "shm_size",
      `has no effect with ipc: host, which gives the task the node's ${SHM}`,
    );
  else if (size && !shm)
    added.set(SHM, { Type: "tmpfs", Target: SHM, TmpfsOptions: { SizeBytes: size } });
  else if (size && size !== shm?.TmpfsOptions?.SizeBytes)
    warnOverruled(service, "shm_size", `the mount at ${SHM}`);
  return withContainer(spec, filled("Mounts", [...volumes, ...added.values()]));
}
