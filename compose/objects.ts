import { BRIDGE_OPTION_PREFIX, wrongOverlayOptions } from "../contract/api/bridge-options.ts";
import { STACK_LABEL } from "../contract/api/labels.ts";
import type { Driver, Labels } from "../contract/api/types.ts";
import { BYTES_LIMITS, wrongDnsName, wrongFileName } from "../contract/api/object-rules.ts";
import { fieldOf, textOf } from "./document.ts";
import { pick } from "./present.ts";
import type { Place } from "./problems.ts";
import type { Section } from "./section.ts";

/** The fields shared by networks, volumes, secrets and configs. */
interface Named {
  /** The key in the file. */
  readonly key: string;
  /** The name in the swarm. */
  readonly name: string;
  /** Whether it exists outside the stack, which then neither creates nor removes it. */
  readonly isExternal: boolean;
  readonly labels: Labels;
}

/** A volume that services of the stack mount. */
export interface StackVolume extends Named {
  readonly driver?: Driver;
}

/** A network of the stack; `create` is what Docker's `POST /networks/create` takes. */
export interface StackNetwork extends Named {
  readonly create: Readonly<Record<string, unknown>>;
}

/** A secret or a config. */
export interface StackFile extends Named {
  /** The content; empty for external objects and those that a driver provides. */
  readonly data: Uint8Array;
  readonly driver?: Driver;
  readonly templating?: Driver;
}

/** What the functions in this file need from the rest of the stack. */
export interface ObjectContext {
  readonly stack: string;
  readonly isCompose: boolean;
  /** Reads a file beside the Compose file; undefined when it is not there. */
  readonly readFile: (path: string, place: Place) => Uint8Array | undefined;
  readonly pathOf: (path: string, place: Place) => string;
  readonly variable: (name: string, place: Place) => string | undefined;
}

/** Services and networks of a swarm cannot have dots in their names. A service keeps its key as an alias. */
function withoutDots(name: string): string {
  return name.replaceAll(".", "-");
}

/** The name in the swarm of the service `key`. */
export function serviceNameOf(stack: string, key: string): string {
  return `${stack}_${withoutDots(key)}`;
}

function named(section: Section, key: string, { stack }: ObjectContext): Named {
  const external = section.value("external");
  const named = external?.kind === "mapping" ? section.section("external") : undefined;
  const isExternal =
    named !== undefined || (external !== undefined && section.flag("external") === true);
  const own = section.text("name");
  const old = named?.text("name");
  if (own !== undefined && old !== undefined)
    section.error(
      "external",
      "there are two names: use only the field name",
      "conflicting-options",
    );
  const name = own ?? old ?? (isExternal ? key : `${stack}_${key}`);
  return {
    key,
    name,
    isExternal,
    labels: { ...section.labels("labels"), [STACK_LABEL]: stack },
  };
}

function driverOf(section: Section): Driver | undefined {
  const name = section.text("driver");
  const options = section.labels("driver_opts");
  if (name === undefined && Object.keys(options).length === 0) return undefined;
  return {
    ...(name !== undefined && { Name: name }),
    ...(Object.keys(options).length > 0 && { Options: options }),
  };
}

/** A volume that binds a directory beside the Compose file has its absolute path, as in Compose. */
function withLocalPath(
  driver: Driver | undefined,
  section: Section,
  { pathOf }: ObjectContext,
): Driver | undefined {
  const { device = "", o = "" } = driver?.Options ?? {};
  if (!/^\.{1,2}(?:\/|$)/.test(device) || !o.split(",").includes("bind")) return driver;
  return {
    ...driver,
    Options: { ...driver?.Options, device: pathOf(device, section.place("driver_opts")) },
  };
}

/** The volumes of a file, by their keys. */
export function readVolumes(
  root: Section,
  context: ObjectContext,
): ReadonlyMap<string, StackVolume> {
  const volumes = new Map<string, StackVolume>();
  for (const [key, section] of root.sections("volumes")) {
    const driver = withLocalPath(driverOf(section), section, context);
    const base = named(section, key, context);
    if (base.isExternal && (driver || section.pairs("labels").size > 0))
      section.error(
        "external",
        "an external volume cannot have a driver or labels here",
        "conflicting-options",
      );
    section.finish();
    volumes.set(key, { ...base, ...(driver && { driver }) });
  }
  return volumes;
}

/** The networks of a file, by their keys; `default` is among them even if the file does not name it. */
export function readNetworks(
  root: Section,
  context: ObjectContext,
): ReadonlyMap<string, StackNetwork> {
  const networks = new Map<string, StackNetwork>();
  for (const [key, section] of root.sections("networks"))
    networks.set(key, readNetwork(section, key, context));
  if (!networks.has("default")) {
    const labels = { [STACK_LABEL]: context.stack };
    const name = `${context.stack}_default`;
    const create = { Name: name, Driver: "overlay", Labels: labels };
    networks.set("default", { key: "default", name, isExternal: false, labels, create });
  }
  return networks;
}

function readSubnet(section: Section): object {
  const reserved = section.labels("aux_addresses");
  const subnet = {
    ...pick("Subnet", section.text("subnet")),
    ...pick("Gateway", section.text("gateway")),
    ...pick("IPRange", section.text("ip_range")),
    ...(Object.keys(reserved).length > 0 && { AuxiliaryAddresses: reserved }),
  };
  section.finish();
  return subnet;
}

/**
 * Turns a bridge network into an overlay, its equivalent across machines. Tasks could not use a real bridge, which only
 * the manager's engine would have.
 */
function forSwarm(driver: Driver | undefined, section: Section): Driver | undefined {
  const isOverlay = ["bridge", "overlay"].includes(driver?.Name ?? "overlay");
  const why = isOverlay ? wrongOverlayOptions(driver?.Options) : undefined;
  if (why) section.error("driver_opts", why, "not-supported");
  if (driver?.Name !== "bridge") return driver;
  const all = Object.entries(driver.Options ?? {});
  const kept = all.filter(([key]) => !key.startsWith(BRIDGE_OPTION_PREFIX));
  if (kept.length < all.length)
    section.warn(
      "driver_opts",
      "the options of bridges have no effect: the network is an overlay",
      "no-effect",
    );
  return { Name: "overlay", ...(kept.length > 0 && { Options: Object.fromEntries(kept) }) };
}

function readNetwork(section: Section, key: string, context: ObjectContext): StackNetwork {
  const given = named(section, key, context);
  const base = given.isExternal ? given : { ...given, name: withoutDots(given.name) };
  const driver = forSwarm(driverOf(section), section);
  const why = base.isExternal ? undefined : wrongDnsName(base.name);
  if (why !== undefined)
    section.error("name", `it cannot be called "${base.name}": ${why}`, "invalid-name");
  const ipam = section.section("ipam");
  const subnets = (ipam?.items("config") ?? []).map(readSubnet);
  const ipamDriver = ipam?.text("driver");
  ipam?.ignore({ options: "has no effect in a swarm" });
  ipam?.finish();
  const internal = section.flag("internal");
  const attachable = section.flag("attachable");
  const hasIpv6 = section.flag("enable_ipv6");
  if (section.flag("enable_ipv4") === false)
    section.refuse("enable_ipv4", "every network of a swarm has IPv4, so remove it");
  section.finish();
  const create = {
    Name: base.name,
    Driver: driver?.Name ?? "overlay",
    Labels: base.labels,
    ...(driver?.Options && { Options: driver.Options }),
    ...(internal && { Internal: true }),
    ...(attachable && { Attachable: true }),
    ...(hasIpv6 && { EnableIPv6: true }),
    ...((subnets.length > 0 || ipamDriver !== undefined) && {
      IPAM: { ...(ipamDriver !== undefined && { Driver: ipamDriver }), Config: subnets },
    }),
  };
  return { ...base, create };
}

function buildSecretKeys(services: readonly Section[]): readonly string[] {
  return services
    .filter((service) => service.value("build")?.kind === "mapping")
    .flatMap((service) => service.section("build")?.list("secrets") ?? [])
    .map((use) => fieldOf(use, "source") ?? textOf(use));
}

/**
 * The secrets or configs of a file, by their keys, with their content.
 * @param inactive the services of other profiles. If it is given, secrets that only builds use are left out.
 */
export function readFiles(
  root: Section,
  kind: "secrets" | "configs",
  context: ObjectContext,
  inactive?: readonly Section[],
): ReadonlyMap<string, StackFile> {
  const files = new Map<string, StackFile>();
  const services = [...root.sections("services").values()];
  const uses = services.flatMap((service) => service.list(kind));
  const used = new Set(uses.map((use) => fieldOf(use, "source") ?? textOf(use)));
  const ofBuilds = inactive ? buildSecretKeys([...services, ...inactive]) : [];
  for (const [key, section] of root.sections(kind)) {
    // The swarm does not store what only builds use.
    if (ofBuilds.includes(key) && !used.has(key)) continue;
    const base = named(section, key, context);
    const driver = driverOf(section);
    const templating = section.text("template_driver");
    const isElsewhere = base.isExternal || driver !== undefined;
    // Compose reads only what a service uses, so the files of other profiles may be missing.
    const isOptional = context.isCompose && !isElsewhere && !used.has(key);
    const data = contentOf(isOptional ? section.tolerant() : section, context, isElsewhere);
    if (isOptional && data.length === 0) continue;
    const why = base.isExternal ? undefined : wrongFileName(base.name);
    if (why !== undefined)
      section.error("name", `it cannot be called "${base.name}": ${why}`, "invalid-name");
    if (!isElsewhere && data.length >= BYTES_LIMITS[kind])
      section.error(
        "file",
        `the content has to be less than ${BYTES_LIMITS[kind] >> 10} KiB`,
        "limit-exceeded",
      );
    section.finish();
    files.set(key, {
      ...base,
      data,
      ...(driver && { driver }),
      ...(templating !== undefined && { templating: { Name: templating } }),
    });
  }
  return files;
}

/** The content from `file`, `environment` or `content`: exactly one of them, or none if it comes from elsewhere. */
function contentOf(section: Section, context: ObjectContext, isElsewhere: boolean): Uint8Array {
  const path = section.text("file");
  const variable = section.text("environment");
  const content = section.text("content");
  const given = [path, variable, content].filter((source) => source !== undefined).length;
  if (isElsewhere) {
    const unused = "is not used, because the content comes from elsewhere";
    section.ignore({ file: unused, environment: unused, content: unused });
    return new Uint8Array();
  }
  if (given !== 1) {
    section.error(
      "file",
      "one of file, environment and content must be set",
      given === 0 ? "missing-field" : "conflicting-options",
    );
    return new Uint8Array();
  }
  const filled = (key: string, bytes: Uint8Array | undefined, what: string): Uint8Array => {
    if (bytes?.length === 0)
      section.error(key, `${what} is empty, which a swarm does not accept`, "invalid-value");
    return bytes ?? new Uint8Array();
  };
  if (content !== undefined) return filled("content", Buffer.from(content), "the content");
  if (variable !== undefined) {
    const value = context.variable(variable, section.place("environment"));
    if (value === undefined)
      section.error("environment", `the variable ${variable} is not set`, "undefined-reference");
    const bytes = value === undefined ? undefined : Buffer.from(value);
    return filled("environment", bytes, `the variable ${variable}`);
  }
  if (path === undefined) return new Uint8Array();
  const bytes = context.readFile(path, section.place("file"));
  if (!bytes) section.error("file", `there is no file ${path}`, "undefined-reference");
  return filled("file", bytes, path);
}
