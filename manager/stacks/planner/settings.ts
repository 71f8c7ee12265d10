/**
 * Sites (domains that the proxy serves) and backup schedules can be set outside the files, with `swarm up --https` or
 * `swarm service update`. A deployment preserves those settings, and removes only settings that the files had and no
 * longer have.
 */
import type { Labels } from "../../../contract/api/base-types.ts";
import { containersIn } from "../../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { entriesOf } from "../../../contract/api/host-access.ts";
import {
  ALLOW_LABEL,
  HTTPS_LABEL,
  PASSWORD_LABEL,
  SITES,
  sitesIn,
  siteOf,
} from "../../../contract/sites/site-option.ts";
import { SERVICE_OPTIONS } from "../../../contract/options/table.ts";
import { GIVEN_SITES_LABEL, isBackupLabel, isSiteLabel } from "../../../contract/stack-settings.ts";
import { failedPrecondition, invalid, messageOf } from "../../../lib/errors.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import type { Stack } from "../../../compose/load.ts";
import { serviceNameOf } from "../../../compose/objects.ts";
import { withSiteSecrets } from "../../../contract/sites/site-secrets.ts";
import { localVolumes } from "../../../contract/views/volumes.ts";
import { versionOf } from "./file-versions.ts";
import { hostAccessChange } from "../../../contract/views/host-access.ts";
import { nameOf, usesOf } from "../../../contract/views/storage.ts";

export const BACKUP_LABEL = "skep.backup.schedule";
export const NO_BACKUP_LABEL = "skep.backup.none";
const COMMAND_LABELS = ["skep.backup.command", "skep.backup.check"];

export const isProtection = (label: string): boolean =>
  [PASSWORD_LABEL, ALLOW_LABEL].includes(label);

/** The service's protection labels: its password and its IP allowlist, if set. */
export const protectionOf = (spec: ServiceSpec | undefined): readonly string[] =>
  Object.entries(spec?.Labels ?? {}).flatMap(([label, value]) =>
    value && isProtection(label) ? label : [],
  );

/** Reads entries like `web=shop.example.com:8000`. Returns the label for each service by its name; empty removes its sites. */
export function givenSites(
  { name, services }: Stack,
  entries: readonly string[],
): ReadonlyMap<string, string> {
  const given = new Map<string, string>();
  for (const entry of entries) {
    const [, key = "", text = ""] = /^([^=]+)=(.*)$/.exec(entry) ?? [];
    const spec = services.find(({ Name }) => Name === serviceNameOf(name, key));
    if (!spec?.Name)
      throw invalid(
        `--https ${entry} names no service of the file: write it like web=shop.example.com:8000`,
      );
    if (spec.Labels?.[HTTPS_LABEL])
      throw invalid(
        `service ${key} has ${HTTPS_LABEL} in its file: change that instead of --https`,
      );
    const sites = [given.get(spec.Name), text].filter(Boolean).join(",");
    given.set(spec.Name, sites && SITES.format(SITES.parse(sites)));
  }
  return given;
}

/** The label and its value for an entry `SERVICE.NAME=VALUE`. No error quotes the value, which may be a password by mistake. */
function optionIn(
  { name, services, unselected = [] }: Stack,
  entry: string,
): readonly [service: string, label: string, text: string] {
  const [, key = "", option = "", text = ""] = /^([^=]+)\.([^=.]+)=(.*)$/s.exec(entry) ?? [];
  const isMeant = ({ Name }: ServiceSpec): boolean => Name === serviceNameOf(name, key);
  const spec = services.find(isMeant);
  if (unselected.some(isMeant))
    throw invalid(`--https-option names ${key}, which this command does not deploy`);
  if (!spec)
    throw invalid("--https-option names no service of the file: write it like web.password=SECRET");
  const label = `${HTTPS_LABEL}.${option}`;
  const flag = `--https-option ${key}.${option}`;
  const { type } = SERVICE_OPTIONS[label] ?? {};
  const known = Object.keys(SERVICE_OPTIONS).filter((one) => one.startsWith(`${HTTPS_LABEL}.`));
  if (!type)
    throw invalid(
      `${flag}: use one of ${known.map((one) => one.slice(HTTPS_LABEL.length + 1)).join(", ")}`,
    );
  if (spec.Labels?.[label])
    throw invalid(`service ${key} has ${label} in its file: change that instead of ${flag}`);
  if (label === PASSWORD_LABEL && text.includes(":"))
    throw invalid(
      `${flag} takes the name of a secret. Put USER:PASSWORD into a file, and run: swarm secret create NAME FILE`,
    );
  try {
    const value = text === "" ? undefined : type.parse(text);
    return [nameOf(spec), label, value ? type.format(value) : ""];
  } catch (error) {
    throw invalid(`${flag}: ${messageOf(error)}`);
  }
}

/** Reads entries like `web.password=users`. Returns the labels for each service by its name; an empty one is removed. */
export function givenOptions(
  stack: Stack,
  entries: readonly string[],
): ReadonlyMap<string, Labels> {
  const given = new Map<string, Labels>();
  for (const entry of entries) {
    const [service, label, text] = optionIn(stack, entry);
    const labels = given.get(service);
    const earlier = SERVICE_OPTIONS[label]?.type.kind === "list" ? labels?.[label] : "";
    given.set(service, { ...labels, [label]: [earlier, text].filter(Boolean).join(",") });
  }
  return given;
}

/** `spec` with the options of the command line. A secret of the files may be named by its key. */
export function withGivenOptions(
  spec: ServiceSpec,
  given: Labels | undefined,
  { name, secrets }: Stack,
): ServiceSpec {
  if (!given) return spec;
  const all = Object.entries({ ...spec.Labels, ...given });
  const Labels = Object.fromEntries(all.filter(([label]) => given[label] !== ""));
  if (!Labels[HTTPS_LABEL] && Object.values(given).some(Boolean))
    throw invalid(
      `--https-option needs a site: add --https ${nameOf(spec).slice(name.length + 1)}=NAME:PORT`,
    );
  return withSiteSecrets({ ...spec, Labels }, (key) =>
    Object.values(given).includes(key)
      ? secrets.find((one) => one.name === `${name}_${key}`)?.name
      : undefined,
  );
}

/**
 * An inherited site option names one version of a secret. This replaces it with the secret's name in the files, so
 * that the site gets the current content.
 */
export function withSecretsOfFiles(spec: ServiceSpec, { secrets }: Stack): ServiceSpec {
  return withSiteSecrets(spec, (name) =>
    secrets.some((one) => one.name === name)
      ? undefined
      : secrets.find((one) => !one.isExternal && versionOf(name, one.name))?.name,
  );
}

/** An earlier spec of a service, and those of its labels that came from the files. */
export interface Source {
  readonly spec: ServiceSpec;
  readonly written: readonly string[];
}

function besideFiles({ spec, written }: Source, isMeant: (label: string) => boolean): Labels {
  const labels = Object.entries(spec.Labels ?? {});
  return Object.fromEntries(labels.filter(([key]) => isMeant(key) && !written.includes(key)));
}

/** `labels` without the inherited (`carried`) options that need a label which is no longer set. */
function withoutOrphans(labels: Labels, carried: Labels): Labels {
  const isOrphan = (label: string): boolean => {
    const { needs } = SERVICE_OPTIONS[label] ?? {};
    return needs !== undefined && (!labels[needs] || isOrphan(needs));
  };
  const kept = Object.entries(labels).filter(([key]) => !(key in carried && isOrphan(key)));
  return Object.fromEntries(kept);
}

function siteLabels(source: Source, { claimed, isCompose }: Surroundings): Labels {
  const wasGiven = source.spec.Labels?.[GIVEN_SITES_LABEL] !== undefined;
  if (!isCompose && !wasGiven) return besideFiles(source, isProtection);
  const { [HTTPS_LABEL]: all, ...others } = besideFiles(source, isSiteLabel);
  const sites = entriesOf(all)
    .filter((entry) => !claimed.has(siteOf(entry)))
    .join(",");
  if (sites === "") return others;
  return { ...others, [HTTPS_LABEL]: sites, ...(wasGiven && { [GIVEN_SITES_LABEL]: sites }) };
}

/**
 * Whether `spec` has more access to its host than `before`. An inherited backup command, which an operator may have
 * set, must not run with access that only an admin can grant.
 */
function gainsAccess(before: ServiceSpec, spec: ServiceSpec, networkNames: Names): boolean {
  const powersOf = (one: ServiceSpec): readonly string[] => [
    ...usesOf(one).flatMap(({ isBind, source, isWritten }) =>
      isBind ? `${source} ${isWritten}` : [],
    ),
    ...[...containersIn(one).values()].flatMap(
      ({ TaskTemplate }) => TaskTemplate.ContainerSpec?.CapabilityAdd ?? [],
    ),
  ];
  const had = new Set(powersOf(before));
  const gained = hostAccessChange(before, spec, networkNames)?.Gained ?? [];
  return gained.length > 0 || powersOf(spec).some((power) => !had.has(power));
}

function backupLabels(spec: ServiceSpec, source: Source, around: Surroundings): Labels {
  if (!around.isCompose) return {};
  const { [NO_BACKUP_LABEL]: none, ...labels } = besideFiles(source, isBackupLabel);
  // A schedule of a service that never had a named volume is for the volumes of its image.
  const hasLostVolumes = localVolumes(spec).length === 0 && localVolumes(source.spec).length > 0;
  if (hasLostVolumes) return {};
  if (isJobSpec(spec)) return none ? { [NO_BACKUP_LABEL]: none } : {};
  const hasCommand = COMMAND_LABELS.some((label) => labels[label] && !spec.Labels?.[label]);
  if (hasCommand && gainsAccess(source.spec, spec, around.networkNames)) return {};
  // If the files turn backups on or off, that overrides the inherited labels.
  if (spec.Labels?.[NO_BACKUP_LABEL] === "true") return {};
  return none && !spec.Labels?.[BACKUP_LABEL] ? { ...labels, [NO_BACKUP_LABEL]: none } : labels;
}

type Names = ReadonlyMap<string, string>;

export interface Surroundings {
  readonly isCompose: boolean;
  /** The sites that the files or the command line give to some service. */
  readonly claimed: ReadonlySet<string>;
  readonly networkNames: Names;
}

export function withGivenSites(spec: ServiceSpec, given: string | undefined): ServiceSpec {
  if (!given) return spec;
  return { ...spec, Labels: { ...spec.Labels, [HTTPS_LABEL]: given, [GIVEN_SITES_LABEL]: given } };
}

/**
 * `spec` with the sites and backup settings that its `sources` had outside the files. The files take precedence, and
 * then the first source.
 * @param hasOwnSites whether the command line sets the service's sites, even to none
 */
export function withKeptSettings(
  spec: ServiceSpec,
  sources: readonly Source[],
  hasOwnSites: boolean,
  around: Surroundings,
): ServiceSpec {
  const isSettled = hasOwnSites || isJobSpec(spec) || Boolean(spec.Labels?.[HTTPS_LABEL]);
  const carried = sources.toReversed().reduce<Labels>((labels, source) => {
    const { [HTTPS_LABEL]: _, [GIVEN_SITES_LABEL]: __, ...options } = siteLabels(source, around);
    const sites = isSettled ? options : siteLabels(source, around);
    return { ...labels, ...sites, ...backupLabels(spec, source, around) };
  }, {});
  const added = Object.entries(carried).filter(([key]) => spec.Labels?.[key] === undefined);
  if (added.length === 0) return spec;
  const own = Object.fromEntries(added);
  return { ...spec, Labels: withoutOrphans({ ...spec.Labels, ...own }, own) };
}

export function sharesSite(a: ServiceSpec, b: ServiceSpec): boolean {
  const sites = new Set(sitesIn(a));
  return sitesIn(b).some((site) => sites.has(site));
}

/**
 * `spec` with the password and IP allowlist that its sites had outside the files, on any earlier service. Labels of
 * `spec` take precedence.
 */
export function withKeptProtection(spec: ServiceSpec, earlier: readonly Source[]): ServiceSpec {
  const holders = earlier.filter((one) => sharesSite(one.spec, spec));
  const kept = holders.flatMap((one) => Object.entries(besideFiles(one, isProtection)));
  return kept.length === 0
    ? spec
    : { ...spec, Labels: { ...Object.fromEntries(kept), ...spec.Labels } };
}

/**
 * Throws if `spec` loses its last site, and with it a protection that was set outside the files. If the site came back
 * later, it would be unprotected.
 * @param named the labels that the files or the command line give to the service, including empty ones
 * @param claimed the sites of all services. A site that another service takes over keeps its protection
 */
export function checkProtectionEnds(
  spec: ServiceSpec,
  sources: readonly Source[],
  named: Labels,
  { stack, claimed }: { readonly stack: string; readonly claimed: ReadonlySet<string> },
): void {
  if (sitesIn(spec).length > 0) return;
  for (const source of sources) {
    const site = sitesIn(source.spec).find((one) => !claimed.has(one));
    const lost = Object.keys(besideFiles(source, isProtection)).filter((one) => !(one in named));
    if (!site || lost.length === 0) continue;
    const key = nameOf(spec).slice(stack.length + 1);
    const flags = lost.map((label) => `--https-option ${key}${label.slice(HTTPS_LABEL.length)}=`);
    const entry = entriesOf(source.spec.Labels?.[HTTPS_LABEL]).find((one) => siteOf(one) === site);
    throw failedPrecondition(
      `the site ${site} would end with its ${lost.join(" and ")}, and be open to everybody if it came back. So nothing was deployed. ` +
        `To keep the site, give it to a service, as with --https ${key}=${entry}. To end its protection too, run swarm up with ${flags.join(" ")}, or write each label with an empty value in the file`,
    );
  }
}

/**
 * The spec that the managers write when rolling back to `earlier`: it keeps the password and IP allowlist of
 * `present`, unless it has its own.
 */
export function keepingProtection(earlier: ServiceSpec, present: ServiceSpec): ServiceSpec {
  const kept = Object.entries(present.Labels ?? {}).filter(([label]) => isProtection(label));
  return kept.length === 0 || sitesIn(earlier).length === 0
    ? earlier
    : { ...earlier, Labels: { ...Object.fromEntries(kept), ...earlier.Labels } };
}
