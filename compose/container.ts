import type {
  ContainerSpec,
  FileTarget,
  Healthcheck,
  Ulimit,
} from "../contract/api/service-types.ts";
import { shellWord, splitWords } from "../lib/words.ts";
import { environmentOf } from "./environment.ts";
import { mountsOf } from "./mounts.ts";
import { STACK_LABEL } from "../contract/api/labels.ts";
import { filled, pick } from "./present.ts";
import { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

/** What runs in a container: the fields of a service outside `deploy`. */
export function containerSpec(
  service: Section,
  image: string,
  context: ServiceContext,
): ContainerSpec {
  const nameservers = service.texts("dns").filter((one) => one !== "" || !context.isCompose);
  const search = service.texts("dns_search");
  const credentials = service.section("credential_spec");
  const config = credentials?.text("config");
  const credentialConfig = config === undefined ? undefined : context.file("configs", config);
  if (config !== undefined && !credentialConfig)
    credentials?.error("config", `${config} is not defined under the top-level configs`);
  const credential = credentials && {
    ...pick("Config", credentialConfig?.name),
    ...pick("File", credentials.text("file")),
    ...pick("Registry", credentials.text("registry")),
  };
  credentials?.finish();
  const { add, drop } = capabilitiesOf(service);
  const sysctls = service.labels("sysctls");
  const readOnly = service.flag("read_only");
  const tty = service.flag("tty");
  const stdin = service.flag("stdin_open");
  return {
    Image: image,
    Labels: { ...service.labels("labels"), [STACK_LABEL]: context.stack },
    ...filled("Command", entrypointOf(service, context)),
    ...filled("Args", wordsOf(service, "command", context)),
    ...pick("Hostname", service.text("hostname")),
    ...filled("Env", environmentOf(service, context)),
    ...pick("Dir", service.text("working_dir")),
    ...pick("User", service.text("user")),
    Privileges: { CredentialSpec: credential ?? null, SELinuxContext: null },
    ...pick("Init", service.flag("init")),
    ...pick("StopSignal", service.text("stop_signal")),
    ...(tty && { TTY: true }),
    ...(stdin && { OpenStdin: true }),
    ...(readOnly && { ReadOnly: true }),
    ...filled("Mounts", mountsOf(service, context)),
    ...pick("StopGracePeriod", service.duration("stop_grace_period")),
    ...pick("Healthcheck", healthcheckOf(service.section("healthcheck"))),
    ...filled("Hosts", hostsOf(service)),
    ...((nameservers.length > 0 || search.length > 0) && {
      DNSConfig: { ...filled("Nameservers", nameservers), ...filled("Search", search) },
    }),
    ...filled(
      "Secrets",
      filesOf("secrets", service, context).map(({ name, File }) => ({
        File,
        SecretID: "",
        SecretName: name,
      })),
    ),
    ...filled("Configs", [
      ...filesOf("configs", service, context).map(({ name, File }) => ({
        File,
        ConfigID: "",
        ConfigName: name,
      })),
      // The config with the credential spec is read by the runtime, and is not mounted as a file in the container.
      ...(credentialConfig
        ? [{ Runtime: {}, ConfigID: "", ConfigName: credentialConfig.name }]
        : []),
    ]),
    ...pick("Isolation", service.text("isolation")),
    ...(Object.keys(sysctls).length > 0 && { Sysctls: sysctls }),
    ...filled("CapabilityAdd", add),
    ...filled("CapabilityDrop", drop),
    ...filled("Ulimits", ulimitsOf(service)),
    ...pick("OomScoreAdj", service.number("oom_score_adj")),
  };
}

/** The parts of a line that Compose splits unlike a shell: quotes, escapes, substitutions, and all from an operator on. */
const OF_COMPOSE =
  /'[^']*'?|"((?:[^"\\]|\\.)*)"|".*|\\.|\$\([^)]*\)?|`[^`]*`?|((?:(?<=\s)\d+>|[;&|<>]).*)/gs;

const unescaped = (text: string): string =>
  text.replaceAll(/\\(.)/gs, (_, char: string) => ({ n: "\n", t: "\t" })[char] ?? char);

/** A command as a list, or as a line that is split as a shell would. */
export function wordsOf(service: Section, key: string, context: ServiceContext): readonly string[] {
  const value = service.value(key);
  if (value?.kind !== "scalar") return service.texts(key);
  const rewrite = (part: string, quoted?: string, rest?: string): string => {
    if (rest !== undefined) {
      service.warn(key, "as in Compose, it ends at the first ; & | < or >: use sh -c for those");
      return "";
    }
    if (quoted !== undefined || part.startsWith("\\")) return shellWord(unescaped(quoted ?? part));
    return /^[$`]/.test(part) ? shellWord(part) : part;
  };
  const split = (line: string): readonly string[] =>
    splitWords(context.isCompose ? line.replaceAll(OF_COMPOSE, rewrite) : line);
  return service.parsed(key, split) ?? [];
}

/** For the engine, one empty word clears the image's entrypoint. */
function entrypointOf(service: Section, context: ServiceContext): readonly string[] {
  const words = wordsOf(service, "entrypoint", context);
  return context.isCompose && words.length === 0 && service.value("entrypoint") ? [""] : words;
}

function capabilitiesOf(service: Section): {
  readonly add: readonly string[];
  readonly drop: readonly string[];
} {
  const normal = (key: string): readonly string[] => {
    const names = service.texts(key).map((name) => {
      const upper = name.trim().toUpperCase();
      return upper === "ALL" || upper.startsWith("CAP_") ? upper : `CAP_${upper}`;
    });
    return names.includes("ALL") ? ["ALL"] : [...new Set(names)].toSorted();
  };
  const add = normal("cap_add");
  const added = new Set(add);
  return { add, drop: normal("cap_drop").filter((name) => !added.has(name)) };
}

/** `name:address` or `name=address` becomes `address name`, as in /etc/hosts. */
function hostsOf(service: Section): readonly string[] {
  const hosts = service.value("extra_hosts")?.kind === "mapping" && service.section("extra_hosts");
  const texts = hosts
    ? [...hosts.mapping.entries.keys()]
        .flatMap((name) => {
          const addresses = hosts.texts(name);
          return (addresses.length > 0 ? addresses : [""]).map((address) => `${name}:${address}`);
        })
        .toSorted()
    : service.texts("extra_hosts");
  return texts.flatMap((text) => {
    const [, name, addresses] = /^([^:=]+)[:=](.+)$/.exec(text.replaceAll(/[[\]]/g, "")) ?? [];
    if (addresses) return addresses.split(",").map((address) => `${address} ${name}`);
    service.error("extra_hosts", `"${text}" does not have the form NAME:ADDRESS`);
    return [];
  });
}

function healthcheckOf(section: Section | undefined): Healthcheck | undefined {
  if (!section) return undefined;
  const test = section.value("test");
  const command = section.texts("test");
  const isDisabled = section.flag("disable") === true;
  const check: Healthcheck = {
    ...filled("Test", test?.kind === "scalar" ? ["CMD-SHELL", ...command] : command),
    ...pick("Interval", section.duration("interval")),
    ...pick("Timeout", section.duration("timeout")),
    ...pick("StartPeriod", section.duration("start_period")),
    ...pick("StartInterval", section.duration("start_interval")),
    ...pick("Retries", section.count("retries")),
  };
  section.finish();
  return isDisabled ? { Test: ["NONE"] } : check;
}

function ulimitsOf(service: Section): readonly Ulimit[] {
  const limits = service.section("ulimits");
  const found = [...(limits?.mapping.entries.keys() ?? [])].flatMap((name): readonly Ulimit[] => {
    if (limits?.value(name)?.kind !== "mapping") {
      const both = limits?.number(name);
      return both === undefined ? [] : [{ Name: name, Soft: both, Hard: both }];
    }
    const pair = limits.section(name);
    const soft = pair?.number("soft");
    const hard = pair?.number("hard");
    pair?.finish();
    if (soft !== undefined && hard !== undefined) return [{ Name: name, Soft: soft, Hard: hard }];
    limits.error(name, "both soft and hard are needed");
    return [];
  });
  return found.toSorted((a, b) => a.Name.localeCompare(b.Name));
}

/** The secrets or configs that a service uses, sorted; their ids are known once they are created. */
function filesOf(
  kind: "secrets" | "configs",
  service: Section,
  context: ServiceContext,
): readonly { readonly name: string; readonly File: FileTarget }[] {
  const files = service.list(kind).flatMap((item) => {
    if (item.kind === "list") return [];
    const section =
      item.kind === "mapping"
        ? new Section(item, `${service.path}.${kind}`, context.problems)
        : undefined;
    const source = item.kind === "scalar" ? item.text : (section?.text("source") ?? "");
    const File: FileTarget = {
      Name: section?.text("target") ?? source,
      UID: section?.text("uid") ?? "0",
      GID: section?.text("gid") ?? "0",
      Mode: (section && modeOf(section)) ?? 0o444,
    };
    section?.finish();
    const file = context.file(kind, source);
    if (file) return [{ name: file.name, File }];
    context.problems.error(item.at, `${source} is not defined under the top-level ${kind}`);
    return [];
  });
  return files.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

const MODE_MAX = 0o7777;

/**
 * A file mode. Quoted digits are octal. Unquoted, `0440` and `0o440` are octal, but `440` is decimal, as in Docker;
 * that causes a warning, because it is rarely intended.
 */
function modeOf(section: Section): number | undefined {
  const value = section.value("mode");
  if (!value) return undefined;
  const isNumber = value.kind === "scalar" && typeof value.value === "number";
  const mode = isNumber
    ? section.count("mode")
    : section.parsed("mode", (text) => (/^[0-7]+$/.test(text) ? Number.parseInt(text, 8) : NaN));
  if (mode === undefined) return undefined;
  if (!(mode <= MODE_MAX)) {
    section.error("mode", "this is not a file mode: write it like 0444", "invalid-value");
    return undefined;
  }
  if (isNumber && /^[1-7][0-7]{2,3}$/.test(value.text))
    section.warn(
      "mode",
      `${value.text} is a decimal number, which is the mode 0${mode.toString(8)}, as with Docker; write 0${value.text} if you mean that`,
    );
  return mode;
}
