/** What a deployment or a rollback records for the next one. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type {
  RecordedService,
  RecordedVolume,
  StackNotice,
} from "../../../contract/api/stack-record-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import type { Stack } from "../../../compose/load.ts";
import { nameOf, writesOf } from "../../../contract/views/storage.ts";
import type { VolumeNames } from "../../../compose/volume-names.ts";

const FORMER_NAMES_MAX = 10;
const NOTICES_MAX = 100;

/** The former names of service `name`, including those of `former`, the service that it was renamed from. */
export function formerNamesOf(
  name: string,
  former: ServiceSpec | undefined,
  entries: ReadonlyMap<string, RecordedService>,
): readonly string[] {
  const namesOf = (one: string): readonly string[] => entries.get(one)?.FormerNames ?? [];
  const inherited = former ? [...namesOf(nameOf(former)), nameOf(former)] : [];
  const all = new Set([...namesOf(name), ...inherited]);
  return [...all].filter((one) => one !== name).slice(-FORMER_NAMES_MAX);
}

/**
 * The volume entries for the stack's record: the volumes that the files write to, and earlier entries. An earlier
 * entry is dropped once its volume has another name, so that the old name can be used for a new volume.
 * @param loaded the stack with the volume names as written in the files
 */
export function recordedVolumes(
  loaded: Stack,
  names: VolumeNames,
  earlier: readonly RecordedVolume[],
): readonly RecordedVolume[] {
  const paths = new Map(loaded.compose?.directories.map(({ volume, path }) => [volume, path]));
  const written = loaded.services.flatMap(writesOf).filter(({ isBind }) => !isBind);
  const own = [...new Set([...written.map(({ source }) => source), ...names.keys()])].map(
    (Name): RecordedVolume => {
      const { Volume = Name, Subpath } = names.get(Name) ?? {};
      const Path = paths.get(Name);
      return { Name, Volume, ...(Subpath && { Subpath }), ...(Path && { Path }) };
    },
  );
  const used = new Set(own.flatMap(({ Name, Volume }) => [`name ${Name}`, Volume]));
  return [
    ...own,
    ...earlier.filter(({ Name, Volume }) => !used.has(`name ${Name}`) && !used.has(Volume)),
  ];
}

const noticeOf = ({ Kind, Service, Subject }: PlanEffect): StackNotice => ({
  Kind,
  Service,
  Subject,
});

/** What the user has confirmed: nothing, the effects of this plan, or also the notices of earlier deployments. */
export type Consent = "none" | "plan" | "all";

/** The notices that `swarm doctor` reports: the earlier ones, and one for each effect that leaves something behind or ends it. */
export function noticesAfter(
  earlier: readonly StackNotice[],
  {
    effects,
    answered,
  }: { readonly effects: readonly PlanEffect[]; readonly answered?: ReadonlySet<string> },
  consent: Consent,
): readonly StackNotice[] {
  const added = effects
    .filter(({ Action }) => Action === "leave-behind" || Action === "end")
    .map(noticeOf);
  const keyOf = ({ Kind, Service, Subject }: StackNotice): string =>
    `${Kind} ${Service} ${Subject}`;
  // A service that is back in the files is no longer left over.
  const lasting = earlier.filter(({ Kind }) => Kind !== "service");
  const known = new Map(earlier.map((one) => [keyOf(one), one]));
  const all = new Map(
    [...lasting, ...added].map((one) => [keyOf(one), known.get(keyOf(one)) ?? one]),
  );
  const shown = new Set(consent === "plan" ? added.map(keyOf) : []);
  const isAgreed = (one: StackNotice): boolean =>
    consent === "all" || shown.has(keyOf(one)) || Boolean(answered?.has(one.Subject ?? ""));
  // A site or backup schedule that is handed over ends if the target service's update is rolled back. The leader shows
  // these notices only in that case, so they are never marked as confirmed.
  const passed = effects
    .filter(({ Kind, Action }) => Action === "hand-over" && Kind !== "data")
    .map(noticeOf);
  return [...all.values()]
    .filter((one) => !passed.some((other) => keyOf(other) === keyOf(one)))
    .map((one): StackNotice => (isAgreed(one) ? { ...one, IsConfirmed: true } : one))
    .concat(passed)
    .slice(-NOTICES_MAX);
}
