import { join, resolve } from "node:path";
import { parseSshHost } from "../../client/transport/endpoint.ts";
import { THIS_HOST, type Host } from "../../client/hosts/host.ts";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { PRODUCT_NAMES, sourceOf, type Product } from "../../client/migrate/core/snapshot.ts";
import { Journal, type MoveRecord, type MoveSettings } from "../../client/migrate/journal.ts";
import { Migration, type MoveModules } from "../../client/migrate/move.ts";
import { catchUp, reversed, towardsSkep, withLogins } from "../../client/migrate/resume.ts";
import { runSteps } from "../../client/migrate/routes.ts";
import { survey, swarmsOf, type Survey } from "../../client/migrate/survey.ts";
import { connectionFlags, type SwarmCommand } from "../command.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { boolFlag, repeatedFlag, textFlag } from "../flags/option.ts";
import {
  addLoginFlags,
  addPackageFlag,
  hostOf,
  hostWorkOf,
  loginsOf,
  packagesOf,
  type LoginFlags,
  type PackageFlags,
} from "../hosts.ts";
import { planText } from "../render/migration-text.ts";
import { readLogins } from "../service/registry-logins.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../verbs/answer.ts";

interface Flags extends LoginFlags, PackageFlags, AnswerFlags {
  readonly dataPathAddr?: string;
  readonly dockerSocket?: boolean;
  readonly dryRun?: boolean;
  readonly from?: string;
  readonly journal?: string;
  readonly secret?: readonly (readonly [name: string, file: string])[];
  readonly withRegistryAuth?: boolean;
  readonly yes?: boolean;
}

type Verb = "run" | "undo" | "export";

function addSurveyFlags(command: SwarmCommand): SwarmCommand {
  const secret = (text: string): readonly [string, string] => {
    const [, name, file] = /^([^=]+)=(.+)$/.exec(text) ?? [];
    if (!name || !file) throw new Error("use NAME=FILE");
    return [name, resolve(file)];
  };
  command.hook("preAction", () => {
    const { swarmHost, swarmContext } = connectionFlags(command);
    if (swarmHost !== undefined || swarmContext !== undefined)
      throw invalid("a migration names its manager with --from [USER@]HOST");
  });
  return addLoginFlags(command).addOptions(
    textFlag("from", "A manager of the swarm (default: this machine)", "[user@]host"),
    repeatedFlag("secret", "name=file", "Take a secret's value from a file", secret),
  );
}

function addMoveFlags(command: SwarmCommand): SwarmCommand {
  return addSurveyFlags(command)
    .addOption(textFlag("data-path-addr", "Interface of overlay traffic on all hosts"))
    .addOption(textFlag("journal", "The journal (default ~/.config/skep/migration.json)", "file"))
    .addOption(boolFlag("with-registry-auth", "Give the services your logins to registries"))
    .addOption(boolFlag("y,yes", "Do not ask for confirmation"));
}

export function addMigrateCommands(group: SwarmCommand, context: Context): void {
  const plan = group.command("plan").description("Show how a Docker swarm would move to Skep");
  addAnswerFlags(addPackageFlag(addSurveyFlags(plan))).action((flags: Flags) =>
    showPlan("skep", flags, context),
  );
  const run = group.command("run").description("Move a Docker swarm to Skep, or continue the move");
  addPackageFlag(addMoveFlags(run))
    .addOption(boolFlag("docker-socket", "Serve the swarm at Docker's socket afterwards"))
    .action((flags: Flags) => migrate("run", flags, context));
  const undo = group.command("undo").description("Return to Docker from an unfinished move");
  addMoveFlags(undo).action((flags: Flags) => migrate("undo", flags, context));
  const back = group.command("export").description("Move a Skep swarm to Docker's swarm mode");
  addAnswerFlags(addMoveFlags(back))
    .addOption(boolFlag("dry-run", "Show the plan and what Docker cannot express, and do nothing"))
    .action((flags: Flags) =>
      flags.dryRun ? showPlan("docker", flags, context) : migrate("export", flags, context),
    );
}

function modulesOf(flags: Flags, context: Context): MoveModules {
  const hosts = new Map<string, Host>();
  return {
    ...hostWorkOf(context),
    openHost: (destination) => {
      const host = hosts.get(destination) ?? hostOf(destination, context);
      hosts.set(destination, host);
      return host;
    },
    packages: packagesOf(flags),
    readFile: context.readFile,
    readLogins: () => readLogins(context),
    withSignal: (signal) => modulesOf(flags, { ...context, signal }),
  };
}

function surveyOf(target: Product, flags: Flags, work: MoveModules): Promise<Survey> {
  const { from = THIS_HOST, secret = [] } = flags;
  return survey(work, {
    target,
    from: work.openHost(from),
    logins: loginsOf(flags, parseSshHost(from).user),
    givenSecrets: secret.map(([name]) => name),
    withRegistryAuth: flags.withRegistryAuth ?? false,
  });
}

async function showPlan(target: Product, flags: Flags, context: Context): Promise<void> {
  const { plan } = await surveyOf(target, flags, modulesOf(flags, context));
  printAnswer(plan, flags, planText, context);
  if (plan.Blockers.length > 0) throw new QuietExit(1);
}

/** A repeated flag overrides the value from the start of the migration. */
function settingsOf(flags: Flags, before?: MoveSettings): MoveSettings {
  return {
    dockerSocket: flags.dockerSocket ?? before?.dockerSocket ?? false,
    dataPathAddr: flags.dataPathAddr ?? before?.dataPathAddr ?? "",
    withRegistryAuth: flags.withRegistryAuth ?? before?.withRegistryAuth ?? false,
    secretFiles: { ...before?.secretFiles, ...Object.fromEntries(flags.secret ?? []) },
  };
}

/** The record of a new migration; undefined if there is nothing to do, or the user declines. */
async function begin(
  target: Product,
  flags: Flags,
  work: MoveModules,
  context: Context,
): Promise<MoveRecord | undefined> {
  const from = work.openHost(flags.from ?? THIS_HOST);
  const [only, other] = await swarmsOf(work, from);
  if (only === target && other === undefined) {
    const old = PRODUCT_NAMES[sourceOf(target)];
    const next = PRODUCT_NAMES[target];
    context.out.write(
      `Nothing to move: ${from.destination} is in a swarm of ${next}, and in none of ${old}.\n`,
    );
    return undefined;
  }
  const { snapshot, plan } = await surveyOf(target, flags, work);
  printAnswer(plan, flags, (shown) => `${planText(shown)}\n`, context);
  if (plan.Blockers.length > 0) throw failedPrecondition("nothing was changed");
  if (
    !flags.yes &&
    !(await confirm(`Move this swarm to ${PRODUCT_NAMES[target]}?`, "--yes", context))
  )
    return undefined;
  return { route: `to-${target}`, phase: "prepare", settings: settingsOf(flags), snapshot };
}

/** The record of an interrupted migration, with the flags of this command. */
function continued(verb: Verb, found: MoveRecord, flags: Flags, path: string): MoveRecord {
  const record = verb === "run" ? towardsSkep(found) : found;
  if (!record || (verb === "export" && found.route === "to-skep"))
    throw failedPrecondition(
      `${path} has an unfinished move to ${record ? "Skep" : "Docker"}. ${nextSteps(found)}`,
    );
  const { snapshot, settings } = record;
  const named = new Map(flags.ssh);
  if (flags.from) named.set(snapshot.lastManager, flags.from);
  const nodes = withLogins(snapshot, { named, user: flags.sshUser }, path);
  return { ...record, snapshot: { ...snapshot, nodes }, settings: settingsOf(flags, settings) };
}

function nextSteps(record: MoveRecord): string {
  const { route } = record;
  if (route === "restore") return "To continue: swarm migrate undo";
  if (route !== "to-docker")
    return "To continue: swarm migrate run. To return to Docker: swarm migrate undo";
  return `To continue: swarm migrate export${towardsSkep(record) ? ". To return to Skep: swarm migrate run" : ""}`;
}

/** Where the user can look at the swarm: this machine may be a worker by now. */
function managerText({ inCharge: { product, manager } }: Migration): string {
  const cli = product === "skep" ? "swarm" : "docker";
  return `The manager of ${PRODUCT_NAMES[product]}'s swarm is ${manager.hostname}: run "${cli} service ls" there`;
}

/** The failures that did not stop the migration. */
function failuresOf({ failedServices, failedSteps }: Migration): readonly string[] {
  return [...[...failedServices].map(([name, why]) => `service ${name}: ${why}`), ...failedSteps];
}

/** Removes the journal, unless a part of the migration is unfinished. Throws if anything is wrong. */
function conclude(move: Migration, journal: Journal, context: Context): void {
  const failures = failuresOf(move);
  if (failures.length === 0) journal.remove();
  const done = `The swarm runs on ${PRODUCT_NAMES[move.target]}`;
  const lines = [...failures, ...move.problems];
  if (lines.length === 0) return context.out.write(`${done}.\n`);
  lines.push(managerText(move));
  if (failures.length > 0)
    lines.push(
      `Remove the cause, or create such a service yourself from its spec in ${journal.path}. ${nextSteps(move.record)}. To do without it, delete that file`,
    );
  throw failedPrecondition(`${done}, but:\n${lines.join("\n")}`);
}

async function migrate(verb: Verb, flags: Flags, context: Context): Promise<void> {
  const work = modulesOf(flags, context);
  using journal = new Journal(resolve(flags.journal ?? join(context.configDir, "migration.json")));
  const read = journal.read();
  // A migration to Docker changes no swarm while preparing, so it is planned and confirmed again.
  if (read?.route === "to-docker" && read.phase === "prepare") {
    journal.remove();
    if (verb === "undo")
      return context.out.write("Nothing to undo: the swarm still runs on Skep.\n");
  }
  const found = journal.read();
  const record = found
    ? continued(verb, found, flags, journal.path)
    : await begin(verb === "run" ? "skep" : "docker", flags, work, context);
  if (!record) return;
  const move = new Migration(record, journal, work);
  try {
    if (found) {
      context.out.write(`Continuing from ${journal.path}\n`);
      await catchUp(move, verb === "run");
    }
    if (verb !== "run") await move.save(reversed(move.record));
    await runSteps(move);
  } catch (error) {
    const isDown = move.record.phase !== "prepare";
    const state = isDown
      ? `Services may be down. ${managerText(move)}`
      : "The services still run as before";
    const text = [
      ...failuresOf(move),
      `The move has not finished. ${state}. ${nextSteps(move.record)}`,
    ].join("\n");
    if (isSwarmError(error) && !context.signal.aborted)
      throw new SwarmError(error.code, `${error.message}\n${text}`, { cause: error });
    context.err.write(`${text}\n`);
    throw error;
  }
  conclude(move, journal, context);
}
