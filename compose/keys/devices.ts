import { withTask } from "../../contract/api/extra-containers.ts";
import {
  DEVICE_RULES_LABEL,
  DEVICES_LABEL,
  GPU_KIND,
  reservedGpus,
  wrongDeviceRule,
} from "../../contract/api/host-access.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { Value } from "../document.ts";
import { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed, normalPath, warnOverruled, withEntries } from "./edit.ts";

/** A full name of the Container Device Interface. */
const CDI_NAME = /^[a-z0-9-]+(?:\.[a-z0-9-]+)+\/[\w-]+=[\w.:-]+$/i;
/** The CDI kind under which NVIDIA's tools describe each GPU by its index and its id, and all of them as `all`. */
const NVIDIA_CDI = "nvidia.com/gpu";
const PERMISSIONS = /^[rwm]{1,3}$/;

const isDevicePath = (path: string): boolean =>
  /^\/dev\/[^,:]+$/.test(path) && normalPath(path) === path;

/** Whether the key is set, and takes effect. */
function takes(section: Section, key: string, context: ServiceContext): boolean {
  const value = section.value(key);
  if (!value || (value.kind === "list" && value.items.length === 0)) return false;
  return isAllowed(section, key, context);
}

/** Converts the long form of a device to the short form. */
function deviceText(item: Value, service: Section, { problems }: ServiceContext): string {
  if (item.kind !== "mapping") return item.kind === "scalar" ? item.text : "";
  const section = new Section(item, `${service.path}.devices`, problems);
  const [source = "", target, permissions] = ["source", "target", "permissions"].map((key) =>
    section.text(key),
  );
  section.finish();
  return CDI_NAME.test(source) ? source : `${source}:${target ?? source}:${permissions ?? "rwm"}`;
}

/** A device in the shortest form of the label; undefined if it has none. */
function shortDevice(text: string): string | undefined {
  if (CDI_NAME.test(text)) return text;
  const parts = text.split(":").map((part) => part.replace(/\/$/, ""));
  const permissions =
    parts.length > 1 && PERMISSIONS.test(parts.at(-1) ?? "") ? parts.pop() : "rwm";
  const [host = "", target = host] = parts;
  if (parts.length > 2 || !isDevicePath(host) || !isDevicePath(target)) return undefined;
  if (permissions !== "rwm") return `${host}:${target}:${permissions}`;
  return host === target ? host : `${host}:${target}`;
}

/** `devices` and `device_cgroup_rules`. */
export function withDevices(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  // With several files, the last one decides which device is at a path.
  const devices = new Map<string, string>();
  for (const item of takes(service, "devices", context) ? service.list("devices") : []) {
    const text = deviceText(item, service, context);
    const device = shortDevice(text);
    if (device)
      devices.set(device.startsWith("/") ? (device.split(":")[1] ?? device) : device, device);
    else
      service.error(
        "devices",
        `invalid device "${text}": use /dev/x, /dev/x:/dev/y, /dev/x:/dev/y:rwm or vendor.com/class=name`,
      );
  }
  const rules = takes(service, "device_cgroup_rules", context)
    ? service.texts("device_cgroup_rules")
    : [];
  for (const why of rules.map(wrongDeviceRule)) if (why) service.error("device_cgroup_rules", why);
  return withEntries(
    withEntries(spec, DEVICES_LABEL, [...devices.values()]),
    DEVICE_RULES_LABEL,
    rules,
  );
}

/** GPUs that a service requests: a count of any GPUs, or specific CDI devices. */
type Request = number | readonly string[];

function requestOf(section: Section, isGpu: boolean): Request {
  const driver = section.text("driver") ?? "nvidia";
  const capabilities = section.texts("capabilities");
  const ids = section.texts("device_ids");
  const count = section.text("count");
  section.ignore({ options: "has no effect in a swarm" });
  section.finish();
  const refuse = (key: string, why: string): Request => {
    section.error(key, why);
    return [];
  };
  if (ids.length > 0 && count !== undefined)
    return refuse("count", "use either count or device_ids");
  if (driver !== "nvidia" && driver !== "cdi")
    return refuse("driver", `"${driver}" is not supported: use nvidia, or cdi with device_ids`);
  if (driver === "cdi" || ids.length > 0) {
    const names = ids.map((id) => (driver === "cdi" ? id : `${NVIDIA_CDI}=${id}`));
    const isValid = names.length > 0 && names.every((name) => CDI_NAME.test(name));
    return isValid
      ? names
      : refuse(
          "device_ids",
          "write indexes or ids of GPUs, or with the driver cdi vendor.com/class=name",
        );
  }
  if (!isGpu && !section.value("driver") && !capabilities.includes("gpu"))
    return refuse(
      "capabilities",
      "only GPUs can be requested here: add gpu, or use generic_resources",
    );
  return count === undefined || count === "all" || count === "-1"
    ? [`${NVIDIA_CDI}=all`]
    : (section.count("count") ?? 0);
}

function requestsOfGpus(service: Section): readonly Request[] {
  if (service.value("gpus")?.kind !== "scalar")
    return service.items("gpus").map((item) => requestOf(item, true));
  return service.word("gpus", ["all"]) ? [[`${NVIDIA_CDI}=all`]] : [];
}

/** `gpus` and `deploy.resources.reservations.devices`. A GPU count is reserved; specific GPUs, or all, are shared. */
export function withGpus(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const reservations = service.section("deploy")?.section("resources")?.section("reservations");
  const isReserved = reservations !== undefined && takes(reservations, "devices", context);
  const requests = [
    ...(isReserved ? reservations.items("devices").map((item) => requestOf(item, false)) : []),
    ...(takes(service, "gpus", context) ? requestsOfGpus(service) : []),
  ];
  const count = requests.reduce<number>((sum, one) => sum + (typeof one === "number" ? one : 0), 0);
  const names = requests.flatMap((one) => (typeof one === "number" ? [] : one));
  const known = reservedGpus(spec);
  if (known > 0) {
    if (names.length > 0 || (count > 0 && count !== known))
      warnOverruled(
        isReserved ? reservations : service,
        isReserved ? "devices" : "gpus",
        "generic_resources",
      );
    return spec;
  }
  const named = withEntries(spec, DEVICES_LABEL, names);
  if (count === 0) return named;
  const { Resources: resources } = spec.TaskTemplate;
  const GenericResources = [
    ...(resources?.Reservations?.GenericResources ?? []),
    { DiscreteResourceSpec: { Kind: GPU_KIND, Value: count } },
  ];
  return withTask(named, {
    Resources: { ...resources, Reservations: { ...resources?.Reservations, GenericResources } },
  });
}
