/** The planner's entry: pure functions of a deployment and the state of the swarm. */
import { describePlaceholders } from "../../../compose/placeholder.ts";
import { problemText } from "../../../compose/problems.ts";
import { uploadableIn, volumeNamesOf, withVolumeNames } from "../../../compose/volume-names.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { StackRecord } from "../../../contract/api/stack-record-types.ts";
import type {
  DeployedStack,
  LocalFacts,
  LocalWork,
  StackQuestions,
} from "../../../contract/api/stack-types.ts";
import { openQuestions } from "../../../contract/open-questions.ts";
import type { StackChanges, StackSnapshot } from "../../../contract/stack-changes.ts";
import { writableIn } from "../../../contract/views/changed-files.ts";
import { isInComposeMode } from "../../../contract/views/mode.ts";
import { sourcesOf } from "../../../contract/views/storage.ts";
import { invalid } from "../../../lib/errors.ts";
import { changesOf, objectSteps, objectWrites, reportOf } from "./changes.ts";
import { checksOf } from "./checks.ts";
import { needsVolumes, type Warn } from "./facts.ts";
import { withVersions } from "./file-versions.ts";
import { imageLookups, type ImageLookup } from "./images.ts";
import { newKeyWarnings } from "./keys.ts";
import { localWorkOf, waitsForClient } from "./local.ts";
import { outlineOf, type PlanOutline } from "./plan.ts";
import { prepare, type Findings } from "./prepare.ts";
import type { Prepared } from "./prepared.ts";
import { questionJson } from "./questions.ts";
import { getsFirstAddresses } from "./refused-addresses.ts";
import { checkSize } from "./size.ts";
import type { Deployment } from "./deployment.ts";
import type { Checks } from "./refusals.ts";

/** What has to be looked up outside the store before a deployment is planned. */
export interface Lookups {
  readonly images: ReadonlyMap<string, ImageLookup>;
  /**
   * Whether the swarm's volumes must be listed, which asks every node. The list is `required` if the plan has to choose
   * between the client's data and the swarm's.
   */
  readonly volumes: "none" | "wanted" | "required";
  /** Whether the swarm's volume policy matters, which says if a replica waits for the node with its data. */
  readonly policy: boolean;
}

/** A plan with its writes, checks and warnings. Dry runs and real deployments compute the same draft. */
export interface Draft {
  readonly plan: PlanOutline;
  readonly changes: StackChanges;
  readonly checks: Checks;
  /** Whether the changes are to be stored: this is no dry run, and the client has nothing to confirm or copy first. */
  readonly isFinal: boolean;
  readonly report: Pick<DeployedStack, "Services" | "Steps">;
  readonly local: LocalWork | undefined;
  /** The deployed services that request fixed IP addresses, and have had none before. */
  readonly addressed: readonly string[];
  readonly warnings: readonly string[];
}

export function lookupsFor(
  deployment: Deployment,
  live: readonly ServiceSpec[],
  record: StackRecord | undefined,
): Lookups {
  const { stack, edit, local } = deployment;
  const { Removed: removed = [], Volumes = [] } = record ?? {};
  const named = withVolumeNames(stack, volumeNamesOf(stack, Volumes, [...live, ...removed]));
  const isWanted =
    Boolean(stack.compose ?? edit?.base) ||
    live.some((spec) => writableIn(spec).length > 0) ||
    needsVolumes({ stack: named, live, removed });
  const inUse = sourcesOf(live);
  const filled = new Set(local?.FilledPaths);
  const isRequired =
    stack.compose?.directories.some(({ path }) => filled.has(path)) ||
    uploadableIn(named).some((one) => local?.EngineVolumes?.includes(one) && !inUse.has(one));
  const volumes = isWanted ? "wanted" : "none";
  return {
    images: imageLookups(deployment, live),
    volumes: isRequired ? "required" : volumes,
    policy: [...live, ...stack.services].some(isInComposeMode),
  };
}

/** The volumes that the client has just filled count as missing, so that the plan which it has confirmed stays the same. */
function beforeCopies(snapshot: StackSnapshot, local: LocalFacts | undefined): StackSnapshot {
  const copied = new Set(local?.Copied);
  return { ...snapshot, Volumes: snapshot.Volumes?.filter(({ Name }) => !copied.has(Name)) };
}

/** Prepares a one-off task: its networks, secrets and configs are created, but its service is neither deployed nor changed. */
function oneOffDraft(
  prepared: Prepared,
  service: string,
): Pick<Draft, "changes" | "report"> & Pick<LocalWork, "OneOff"> {
  const own = prepared.services.find(({ name }) => name === service);
  if (!own) throw invalid(`OneOff names ${service}, which is no service of the project`);
  const Spec = withVersions(own.spec, prepared.versions);
  const changes = {
    Objects: objectWrites(prepared),
    Services: [],
    Record: undefined,
    IsRelease: false,
  };
  return {
    changes,
    report: { Services: [], Steps: objectSteps(changes) },
    OneOff: { Spec, Volumes: prepared.plan.volumes },
  };
}

/** @throws SwarmError as {@link prepare} does; `failed-precondition` for open questions, if the client cannot ask them */
export function planStack(deployment: Deployment, findings: Findings): Draft | StackQuestions {
  const { local, isPlan, planned, oneOff } = deployment;
  const snapshot = beforeCopies(findings.snapshot, local);
  const [always, ifStored] = [new Set<string>(), new Set<string>()];
  const onWarning: Warn = (text) => void always.add(text);
  const onStored: Warn = (text) => void ifStored.add(text);
  for (const one of deployment.stack.warnings) onWarning(describePlaceholders(problemText(one)));
  const prepared = prepare(onWarning, deployment, { ...findings, snapshot });
  if ("questions" in prepared) {
    const Questions = prepared.questions.map(questionJson);
    if (!local) throw openQuestions(snapshot.Name, Questions);
    return { Questions, Warnings: [...always] };
  }
  const plan = outlineOf(prepared);
  // A caller that passes a plan's ID has already seen these warnings with that plan. A dry run shows them anyway, since
  // it may have only the plan's ID.
  if (!oneOff && (planned === undefined || isPlan)) newKeyWarnings(prepared).forEach(onWarning);
  if (!isPlan && (local ? !local.IsReady : planned === undefined))
    for (const { Weight, Action, Text } of plan.Effects)
      if (Weight !== "routine" && (!oneOff || Action === "copy-in")) onWarning(Text);
  const run = oneOff ? oneOffDraft(prepared, oneOff) : undefined;
  const changes = run?.changes ?? changesOf(onStored, prepared, deployment);
  checkSize(snapshot.Name, changes);
  const report = run?.report ?? reportOf(onStored, prepared, changes);
  const work = local && localWorkOf(prepared, local, deployment, Boolean(run));
  const isFinal = !isPlan && !(work && waitsForClient(work, local));
  return {
    plan: run ? { ...plan, Services: [] } : plan,
    changes,
    checks: checksOf(prepared),
    isFinal,
    report,
    local: work && { ...work, ...(run?.OneOff && { OneOff: run.OneOff }) },
    addressed: prepared.services.filter(getsFirstAddresses).map(({ name }) => name),
    warnings: [...always, ...(isFinal ? ifStored : [])],
  };
}
