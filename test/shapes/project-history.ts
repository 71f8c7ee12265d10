/** A history of the project in project.ts, whose user edits it between the operations and faults. */
import { send, type Api } from "../../client/api.ts";
import { editService } from "../../client/calls/edit-service.ts";
import { folderOf, mustBeNewProject } from "../../client/stack/same-folder.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { hostsOf, proxyOf } from "../../manager/sites/site-lookup.ts";
import { messageOf } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { Tally } from "./tally.ts";
import type { SimNode } from "./sim/node.ts";
import { demand } from "../sim/violation.ts";
import { EDITS, type EditName } from "./edits.ts";
import { ASKS_USER } from "./going-back.ts";
import { History, type Setup } from "./history.ts";
import { qualityOf, roleOf, serves, type Quality } from "./machines.ts";
import type { Choices } from "./operations.ts";
import { ProjectOracle } from "./project-oracle.ts";
import {
  FIRST_CONTENT,
  FIRST_PLACE,
  identitiesAt,
  loadProject,
  PROJECT_SHAPE,
  rolesIn,
  ROWS,
  SITE,
  type Content,
} from "./project.ts";
import { STACK } from "./shapes.ts";
import { sendStack, type DeployOptions } from "../../client/stack/deploy.ts";
import { withAnswer } from "../../cli/stack/answers.ts";
import { openQuestions } from "../../contract/open-questions.ts";
import type { StackQuestion } from "../../contract/api/stack-types.ts";

const SCHEDULE = { "skep.backup.schedule": "* * * * *", "skep.backup.keep": "2" };
/** The backup of this minute may have begun already. */
const BACKUP_MAX_MS = 130_000;
const LOOK_MS = 1_000;

/** How `swarm up` is run. */
export interface Manner extends Pick<DeployOptions, "prune" | "https"> {
  /** A person keeps the data, and agrees to the removal of a second writer. A script has no answers. */
  readonly isPerson: boolean;
  /** Stands between the client and the manager. */
  readonly through?: (api: Api) => Api;
}

export const CAREFUL: Manner = { isPerson: true, prune: true };

export class ProjectHistory extends History {
  content = FIRST_CONTENT;
  /** The content before the last edit. */
  before = FIRST_CONTENT;
  place = FIRST_PLACE;
  /** Whether the project was deployed from where it is. Nothing can recognize a clone that is renamed before that. */
  isKnownPlace = false;
  /** A node that has failed for good, and was removed. */
  lost: SimNode | undefined;
  #isRecovered = false;
  readonly data: ProjectOracle = new ProjectOracle(this.machines, (line) => this.log(line));

  constructor(setup: Setup<string>, tally: Tally) {
    super(setup, PROJECT_SHAPE, tally);
  }

  /** The deployed services, as `swarm service ls` shows them. */
  deployed(): readonly { readonly name: string; readonly role: string; readonly image: string }[] {
    return [...this.cluster.view.service.by("stack", STACK)].map(({ spec }) => {
      const name = spec?.annotations?.name ?? "";
      const { env, image = "" } = spec?.task?.runtime === "container" ? spec.task.container : {};
      return { name, role: roleOf(name, env), image };
    });
  }

  override nameOf(role: string): string {
    return this.deployed().find((one) => one.role === role)?.name ?? "none";
  }

  override deploy(quality: Quality): Promise<boolean> {
    this.content = { ...this.content, release: this.nextRelease(quality) };
    return this.up(CAREFUL);
  }

  /** `swarm up` */
  up(manner: Manner, content: Content = this.content): Promise<boolean> {
    const { isPerson, through = (api) => api, ...flags } = manner;
    const about = `${isPerson ? "person" : "script"}: up${flags.prune ? " --prune" : ""}`;
    this.log(`  ${about} ${JSON.stringify([content, this.place])}`);
    return this.command(about, async (direct) => {
      const work = { ...direct, api: through(direct.api) };
      for (let wishes: DeployOptions = flags; ;)
        try {
          return await this.#deploy(work, content, wishes);
        } catch (error) {
          if (!isPerson) throw error;
          wishes = this.#answer(error, wishes);
        }
    });
  }

  async #deploy(work: StackWork, content: Content, wishes: DeployOptions): Promise<void> {
    const stack = loadProject(content, this.place, this.replicas);
    const identityOf = identitiesAt(this.place);
    const folder = folderOf(stack, identityOf);
    if (folder) await mustBeNewProject(work.api, stack, folder, identityOf);
    // These projects have no local data, and a script confirms nothing.
    const local = { Folder: folder, IsReady: true };
    const options = { ...wishes, local, resolveImage: "never" } as const;
    const reply = await sendStack(work.api, "deploy", stack, options);
    for (const line of reply.Warnings) this.log(`    says: ${line}`);
    if ("Questions" in reply)
      throw Object.assign(openQuestions(stack.name, reply.Questions), {
        questions: reply.Questions,
      });
    this.isKnownPlace = true;
  }

  /** Does what the refusal asks for. @throws it if that is nothing new */
  #answer(error: unknown, wishes: DeployOptions): DeployOptions {
    if (isSwarmError(error) && error.message.includes(`"name: ${STACK}"`)) {
      this.place = { ...this.place, hasName: true };
      this.tally.add("answer: name");
      return wishes;
    }
    const { questions = [] } = error as { readonly questions?: readonly StackQuestion[] };
    let next = wishes;
    for (const { Kind, Subject } of questions) {
      const isAboutData = Kind !== "share" && Kind !== "remove";
      this.tally.add(`answer: ${isAboutData ? "data" : Kind === "share" ? "twin" : "writer"}`);
      if (isAboutData) next = { ...next, ...withAnswer(next, Subject, "keep") };
      else if (Kind === "remove" && !next.handOver?.includes(Subject))
        next = { ...next, ...withAnswer(next, Subject, Kind) };
    }
    if (JSON.stringify(next) === JSON.stringify(wishes)) throw error;
    return next;
  }

  protected override async begin(): Promise<void> {
    await this.cluster.enableProxy();
    await this.up({ ...CAREFUL, https: [`web=${SITE}:80`] });
    await this.command("schedule backups", (work) =>
      editService(
        work.api,
        this.nameOf("db"),
        (spec) => ({ ...spec, Labels: { ...spec.Labels, ...SCHEDULE } }),
        work,
      ),
    );
    await this.converge();
  }

  protected override act(name: string, choices: Choices): Promise<boolean> {
    return name in EDITS ? EDITS[name as EditName](this, choices) : super.act(name, choices);
  }

  /**
   * Does what the doctor and `task why` advise. A replica whose volumes are on different nodes is moved. The volumes of a
   * lost node are recovered, and those without a backup start empty.
   */
  protected override async chooseData(): Promise<boolean> {
    const { cluster, data, lost } = this;
    const tasks = await send(cluster.client().api, "GET /tasks");
    const waiting = tasks.filter(
      ({ DesiredState, Status }) =>
        ["ready", "running", "complete"].includes(DesiredState) && ASKS_USER.test(Status.Err ?? ""),
    );
    const split = waiting.find(({ Status }) => Status.Err?.includes("on different nodes"));
    if (split) {
      const move = make("MoveWork", { service: split.ServiceID, slot: split.Slot ?? 0 });
      if (await this.command("move", ({ client }) => client.work({ kind: "move", move })))
        return true;
    }
    if (!lost || waiting.length === 0) return false;
    if (!this.#isRecovered) {
      this.#isRecovered = true;
      data.giveUp(lost, cluster.nodes);
      const recover = make("RecoverWork", { node: lost.id });
      let refusal = "";
      const isDone = await this.command("recover", ({ client }) =>
        client.work({ kind: "recover", recover }).catch((error: unknown) => {
          refusal = messageOf(error);
          throw error;
        }),
      );
      // A copy from before a move may be newer than the backup, and only a user chooses between them.
      const advised = [...refusal.matchAll(/swarm volume choose (\S+) --node (\S+)/g)];
      for (const [, name = "", node] of advised) {
        const chooseVolume = make("ChooseVolumeWork", { volume: { runtime: "", name }, node });
        await this.command(`choose ${name}`, ({ client }) =>
          client.work({ kind: "chooseVolume", chooseVolume }),
        );
      }
      return isDone || advised.length > 0;
    }
    const mounts = waiting.flatMap(({ Spec }) => Spec.ContainerSpec?.Mounts ?? []);
    const { Source: name } = mounts.find(({ Target = "" }) => !data.owesRows(Target)) ?? {};
    if (!name) return false;
    const choice = { volume: { runtime: "", name }, node: cluster.nodes[1]!.id, empty: true };
    return this.command(`start ${name} empty`, ({ client }) =>
      client.work({ kind: "chooseVolume", chooseVolume: make("ChooseVolumeWork", choice) }),
    );
  }

  protected override look(): void {
    this.data.look();
  }

  /** The user deploys all services again. They must then run on all their rows, with the site and the backups. */
  protected override async heal(): Promise<void> {
    this.log("the user deploys the whole project");
    this.content = { ...this.content, absent: undefined };
    const isGood = this.releases.every((one) => qualityOf(one) === "good");
    if (!(isGood && (await this.up(CAREFUL)) && (await this.converge()))) await this.release();
    const roles = this.deployed().map(({ role }) => role);
    demand(
      roles.toSorted().join() === rolesIn(this.content).toSorted().join(),
      "not-converged",
      () => `the stack has ${roles.join()}`,
    );
    this.#demandSite();
    await this.#demandBackup();
  }

  /** What the proxies would be told must lead to a program that is `web`. */
  #demandSite(): void {
    const { view } = this.cluster;
    const [route] = hostsOf(view, proxyOf(view)!).find(({ name }) => name === SITE)?.routes ?? [];
    const behind = this.machines
      .programs()
      .filter((one) => serves(one) && one.body.task.serviceId === route?.service.id);
    demand(
      Boolean(route?.address) && behind.some(({ service }) => service === "web"),
      "site-ended",
      () => `${SITE} leads to [${behind.map(({ service }) => service).join()}]`,
    );
  }

  /** A row that the database writes now must get into a file of some node. */
  async #demandBackup(): Promise<void> {
    const { cluster } = this;
    const row = this.data.mark(ROWS);
    const untilMs = cluster.nowMs + BACKUP_MAX_MS;
    const isSaved = (): boolean =>
      cluster.nodes.some(({ disk }) =>
        [...disk.backups.values()].some((rows) => rows.includes(row)),
      );
    while (!isSaved()) {
      demand(cluster.nowMs < untilMs, "backups-ended", () => "no backup has the latest row");
      await cluster.sleep(LOOK_MS);
    }
  }
}
