/** Generates a small project, and commands that a user may type in its folder. */
import { stringify } from "yaml";
import { SeededRandom } from "../../../../lib/random.ts";
import { IMAGE } from "../../busybox-image.ts";

export type Files = Readonly<Record<string, string>>;

export interface Step {
  /** The command of Compose, such as `up`. */
  readonly verb: string;
  /** The services that it names. */
  readonly services: readonly string[];
  /** A line for the shell, in which `compose` stands for either program. */
  readonly line: string;
  /** Whether its standard output is compared. */
  readonly prints?: boolean;
  /** An edit that comes before the command, and the Compose file after it. */
  readonly edit?: { readonly what: string; readonly file: string };
}

export interface Sequence {
  /** The name of the project and of its folder. */
  readonly name: string;
  readonly files: Files;
  readonly steps: readonly Step[];
}

interface Service {
  readonly version: number;
  /** The targets of {@link MOUNTS}. */
  readonly mounts: readonly string[];
  readonly keys: Readonly<Record<string, unknown>>;
}

type Services = Readonly<Record<string, Service>>;

export const ONE_SHOT = "migrate";
/** The labels by which the test finds containers, whoever has made them. */
export const LABELS = { project: "test.project", service: "test.service", version: "test.version" };
export const NAMED_VOLUMES = ["shared", "store"];
const MOUNTS: Files = { "/shared": "shared", "/store": "store", "/data": "./data" };
const OTHER_FILES: Files = {
  "data/seed": "seed\n",
  "in/one": "one\n",
  "in/more/two": "two\n",
  "out/kept": "kept\n",
};

class Dice {
  readonly #random: SeededRandom;

  constructor(seed: string) {
    this.#random = new SeededRandom(seed);
  }

  chance(share: number): boolean {
    return this.#random.float() < share;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.#random.int(choices.length)] as T;
  }

  /** The word with that probability, and otherwise nothing. */
  maybe(share: number, word: string): string {
    return this.chance(share) ? word : "";
  }
}

function drawServices(dice: Dice): Services {
  const server = (mounts: readonly string[], keys: Service["keys"]): Service => ({
    version: 1,
    mounts,
    keys: { ...dice.pick([{}, { restart: "unless-stopped" }, { restart: "always" }]), ...keys },
  });
  const isChecked = dice.chance(0.2);
  const check = { test: "true", interval: "1m", start_period: "1m", start_interval: "1s" };
  const db = { condition: isChecked ? "service_healthy" : "service_started" };
  const oneShot = dice.pick(["none", "none", "awaited", "alone"]);
  const awaited = oneShot === "awaited" && {
    [ONE_SHOT]: { condition: "service_completed_successfully" },
  };
  const web = { depends_on: { db: { ...db, restart: dice.chance(0.3) }, ...awaited } };
  const needs = (): Service["keys"] => (dice.chance(0.5) ? { depends_on: { db } } : {});
  return {
    db: server([dice.pick(["/data", "/store"])], isChecked ? { healthcheck: check } : {}),
    web: server(dice.pick([["/shared"], ["/shared"], ["/shared", "/data"]]), web),
    ...(dice.chance(0.7) && { worker: server(dice.pick([[], ["/shared"]]), needs()) }),
    ...(oneShot !== "none" && { [ONE_SHOT]: { version: 1, mounts: ["/shared"], keys: needs() } }),
    ...(dice.chance(0.4) && { tools: server(["/shared"], { profiles: ["tools"], ...needs() }) }),
  };
}

/** Each start adds a line to a file in the service's first volume. A server then says `ready`, and ends at once on SIGTERM. */
function definitionOf(project: string, key: string, { version, mounts, keys }: Service): object {
  const note = mounts[0] ? `echo v${version} >>${mounts[0]}/${key}.starts` : "true";
  const serve = `trap 'echo ends; exit 0' TERM; ${note}; echo ready; sleep 9999 & wait`;
  return {
    image: IMAGE,
    command: ["sh", "-c", key === ONE_SHOT ? note : serve],
    environment: { WHO: `${key}-v${version}` },
    labels: { [LABELS.project]: project, [LABELS.service]: key, [LABELS.version]: `v${version}` },
    ...(mounts.length > 0 && { volumes: mounts.map((target) => `${MOUNTS[target]}:${target}`) }),
    ...(key !== ONE_SHOT && { deploy: { update_config: { monitor: "1s" } } }),
    ...keys,
  };
}

function fileOf(project: string, services: Services): string {
  const lines = Object.entries(services).map(([key, service]) => {
    const style = { collectionStyle: "flow", lineWidth: 0, aliasDuplicateObjects: false } as const;
    return `  ${key}: ${stringify(definitionOf(project, key, service), style)}`;
  });
  return `services:\n${lines.join("")}volumes: { ${NAMED_VOLUMES.join(": {}, ")}: {} }\n`;
}

/** What a command is drawn from. */
interface Scene {
  readonly dice: Dice;
  readonly services: Services;
  /** Differs for each step, so that a file shows which step wrote to it. */
  readonly mark: string;
}

function oneService({ dice, services }: Scene, except = ""): string {
  if (dice.chance(0.04)) return "wrong";
  return dice.pick(Object.keys(services).filter((key) => key !== except));
}

function someServices(scene: Scene): readonly string[] {
  const length = scene.dice.pick([0, 0, 0, 1, 1, 1, 1, 2]);
  return [...new Set(Array.from({ length }, () => oneService(scene)))];
}

function stepOf(
  { dice, services: all }: Scene,
  verb: string,
  services: readonly string[],
  words: readonly string[],
): Step {
  const profile = "tools" in all ? dice.maybe(0.3, "--profile tools") : "";
  return { verb, services, line: ["compose", profile, verb, ...words].filter(Boolean).join(" ") };
}

function plain(scene: Scene, verb: string, ...flags: readonly string[]): Step {
  const services = someServices(scene);
  return stepOf(scene, verb, services, [...flags, ...services]);
}

function up(scene: Scene, services = someServices(scene)): Step {
  const { dice } = scene;
  const canScale =
    scene.services["worker"]?.mounts.length === 0 &&
    (services.length === 0 || services.includes("worker"));
  return stepOf(scene, "up", services, [
    "-d",
    services.length > 0 ? dice.maybe(0.3, "--no-deps") : "",
    dice.maybe(0.2, "--force-recreate"),
    dice.maybe(0.15, "--remove-orphans"),
    canScale ? dice.maybe(0.5, `--scale worker=${dice.pick([0, 2, 2, 3])}`) : "",
    ...services,
  ]);
}

/** `exec` or `run`, with a script that reads its input, writes to a volume or fails. */
function script(scene: Scene, verb: string, service: string, flags: readonly string[]): Step {
  const { dice, services, mark } = scene;
  const dir = dice.pick(services[service]?.mounts ?? []) ?? "/tmp";
  const hasInput = dice.chance(0.5);
  const text = [
    "echo $WHO $EXTRA; pwd",
    `${hasInput ? "cat" : `echo ${mark}`} >>${dir}/rows`,
    dir === "/tmp" ? "" : `cat ${dir}/rows`,
    dice.maybe(0.2, "echo complaint >&2"),
    dice.maybe(0.3, `exit ${dice.pick([1, 3, 42])}`),
  ].filter(Boolean);
  const step = stepOf(
    scene,
    verb,
    [service],
    [
      ...flags,
      dice.maybe(0.5, "-T"),
      dice.maybe(0.2, `-e EXTRA=${mark}`),
      dice.maybe(0.2, "-w /etc"),
      service,
      `sh -c '${text.join("; ")}'`,
    ],
  );
  return { ...step, line: `${hasInput ? `echo input-${mark} | ` : ""}${step.line}`, prints: true };
}

function copy(scene: Scene): Step {
  const { dice, services, mark } = scene;
  const service = oneService(scene, services["worker"]?.mounts.length === 0 ? "worker" : "");
  const dir = `${service}:${services[service]?.mounts[0] ?? "/tmp"}`;
  const paths = dice.pick([
    `in/one ${dir}`,
    `in/one ${dir}/${mark}`,
    `in ${dir}`,
    `in/. ${dir}/${mark}`,
    `${dir}/${service}.starts out`,
    `${service}:/etc/missing out`,
    `${dir} out`,
    `${dir}/. out/${mark}`,
  ]);
  return stepOf(scene, "cp", [service], [paths]);
}

function list(scene: Scene): Step {
  const step = plain(scene, "ps", "--services");
  return { ...step, line: `${step.line} | sort`, prints: true };
}

/** Each with its weight. */
const COMMANDS: readonly (readonly [number, (scene: Scene) => Step])[] = [
  [5, up],
  [2, (scene) => plain(scene, "down", scene.dice.maybe(0.4, "-v"))],
  [3, (scene) => plain(scene, "stop")],
  [3, (scene) => plain(scene, "start")],
  [2, (scene) => plain(scene, "restart")],
  [3, (scene) => script(scene, "exec", oneService(scene, ONE_SHOT), [])],
  [
    3,
    (scene) =>
      script(scene, "run", oneService(scene), [
        scene.dice.maybe(0.7, "--rm"),
        scene.dice.maybe(0.3, "--no-deps"),
      ]),
  ],
  [2, copy],
  [1, list],
  [1, (scene) => plain(scene, "logs")],
];
const WEIGHTED = COMMANDS.flatMap(([weight, draw]) => Array.from({ length: weight }, () => draw));

function drawEdit({ dice, services }: Scene): readonly [string, Services] {
  const { worker, ...others } = services;
  if (worker && dice.chance(0.25)) return ["worker is taken out", others];
  const [key, service] = dice.pick(Object.entries(services));
  const version = service.version + 1;
  return [`${key} becomes v${version}`, { ...services, [key]: { ...service, version } }];
}

/** Five to seven commands, and one that removes the project. */
export function sequenceOf(seed: number, index: number): Sequence {
  const dice = new Dice(`${seed}/${index}`);
  const name = `s${index}`;
  let services = drawServices(dice);
  const files = { ...OTHER_FILES, "compose.yaml": fileOf(name, services) };
  const firstUp = dice.pick([0, 0, 0, 1]);
  const steps = Array.from({ length: dice.pick([5, 6, 7]) }, (_, at): Step => {
    const scene = { dice, services, mark: `step${at + 1}` };
    if (at === firstUp) return dice.chance(0.7) ? up(scene, []) : up(scene);
    if (at < firstUp || dice.chance(0.85)) return dice.pick(WEIGHTED)(scene);
    const [what, edited] = drawEdit(scene);
    services = edited;
    const step = dice.pick([up, dice.pick(WEIGHTED)])({ ...scene, services });
    return { ...step, edit: { what, file: fileOf(name, services) } };
  });
  const line = "compose --profile tools down --remove-orphans";
  return { name, files, steps: [...steps, { verb: "down", services: [], line }] };
}
