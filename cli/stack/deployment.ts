import type { Api } from "../../client/api.ts";
import { isPlan, report, sendStack, type LocalOptions } from "../../client/stack/deploy.ts";
import { folderOf } from "../../client/stack/same-folder.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import type { Stack } from "../../compose/load.ts";
import type {
  DeployedStack,
  LocalWork,
  PlanEffect,
  PlannedStack,
} from "../../contract/api/stack-types.ts";
import { notCopiedNote } from "../../contract/directory-volume.ts";
import { openQuestions } from "../../contract/open-questions.ts";
import { assert } from "../../lib/assert.ts";
import type { Context } from "../context.ts";
import { ask } from "./answers.ts";
import {
  changedSinceCopy,
  checkComposeIsDown,
  copyVolume,
  mustNotBeNewer,
  readPaths,
} from "./data-directories.ts";
import { readEngineVolumes } from "./engine-volumes.ts";
import { identityOf } from "./folder-identity.ts";
import { stackWorkOf } from "./stack-work.ts";

type WithWork<T> = T & { readonly Local: LocalWork };

/**
 * One command's requests to plan and deploy a project. A manager makes all decisions; this class prompts the user,
 * uploads local data and prints.
 */
export class Deployment {
  readonly #work: StackWork;
  readonly #stack: Stack;
  readonly #context: Context;
  /** The server's notes that are not printed, because `#warnOfChanges` has given a stronger warning instead. */
  readonly #replaced = new Set<string>();
  /** The options of the requests. The user's answers are added to them. */
  #options: LocalOptions;

  private constructor(api: Api, stack: Stack, options: LocalOptions, context: Context) {
    this.#work = stackWorkOf(api, context);
    this.#stack = stack;
    this.#options = options;
    this.#context = context;
  }

  /** Reads what this machine has of the project. Sends nothing yet. */
  static async open(
    api: Api,
    stack: Stack,
    options: LocalOptions,
    context: Context,
  ): Promise<Deployment> {
    const Folder = folderOf(stack, identityOf);
    const local = { Folder, ...readPaths(stack), ...(await readEngineVolumes(stack, context)) };
    return new Deployment(api, stack, { ...options, local }, context);
  }

  async plan(): Promise<WithWork<PlannedStack>> {
    const reply = await this.#send("plan");
    assert(isPlan(reply), "a plan stores nothing");
    return reply;
  }

  /** Deploys the project, unless something has to be confirmed or copied first. Then it returns the plan, for {@link finish}. */
  begin(): Promise<WithWork<PlannedStack> | WithWork<DeployedStack>> {
    return this.#send("deploy");
  }

  /** Prints the effects that are not routine, for a deployment whose plan is not shown. */
  announce(effects: readonly PlanEffect[]): void {
    for (const { Weight, Text } of effects) if (Weight !== "routine") this.#work.onWarning(Text);
  }

  /** Refuses a first deployment while Compose writes to the directories that it would take over. */
  async checkCompose({ IsFirst, Copies, Directories }: LocalWork): Promise<void> {
    if (!IsFirst || !this.#stack.compose) return;
    const filled = this.#options.local?.FilledPaths ?? [];
    const hasData = [...Copies, ...Directories].some(({ Path = "" }) => filled.includes(Path));
    await checkComposeIsDown(this.#stack.name, hasData, this.#context);
  }

  /** Copies what the plan needs, and then deploys that plan and no other. */
  async finish(
    { ID, Local }: WithWork<PlannedStack>,
    consent: LocalOptions["consent"],
  ): Promise<WithWork<DeployedStack>> {
    const { api } = this.#work;
    for (const directory of Local.Directories)
      if (directory.IsUnused) await mustNotBeNewer(api, directory, this.#context);
    const Copied: string[] = [];
    for (const copy of Local.Copies)
      if (await copyVolume(api, copy, this.#context)) Copied.push(copy.Volume);
    const local = { ...this.#options.local, IsReady: true, Copied };
    this.#options = { ...this.#options, local, planned: ID, consent };
    const reply = await this.#send("deploy");
    assert(!isPlan(reply), "nothing else comes first");
    return reply;
  }

  /** Sends the request. If the reply has questions, asks them on the terminal and sends it again. */
  async #send(
    action: "plan" | "deploy",
  ): Promise<WithWork<PlannedStack> | WithWork<DeployedStack>> {
    for (;;) {
      const reply = await sendStack(this.#work.api, action, this.#stack, this.#options);
      const { Local, Warnings } = reply;
      if (Local && !this.#options.local?.IsReady) await this.#warnOfChanges(Local);
      report(this.#work, {
        ...reply,
        Warnings: Warnings.filter((one) => !this.#replaced.has(one)),
      });
      if (!("Questions" in reply)) {
        assert(Local, "a request with local facts is answered with local work");
        return { ...reply, Local };
      }
      if (!this.#context.terminal.isInputTTY)
        throw openQuestions(this.#stack.name, reply.Questions);
      this.#options = {
        ...this.#options,
        ...(await ask(reply.Questions, this.#options, this.#context)),
      };
    }
  }

  /**
   * Warns on every deployment if a copied directory has changed since, because the user may expect the change to reach
   * the volume.
   */
  async #warnOfChanges({ Directories }: LocalWork): Promise<void> {
    for (const directory of Directories) {
      const newer = await changedSinceCopy(directory, this.#context);
      if (newer === "") continue;
      const note = notCopiedNote(directory);
      this.#replaced.add(note);
      this.#work.onWarning(
        `${note}. ${newer} has changed since, which does not reach the swarm. Only if it has code or settings and no data, mount it with :ro to send it along`,
      );
    }
  }
}
