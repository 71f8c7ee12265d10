/** Sends each proxy its configuration and certificates, through a command in its task. */
import { isDeepStrictEqual } from "node:util";
import { abortable } from "../../lib/abort.ts";
import { sleep } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { Scope } from "../../lib/scope.ts";
import { certificateFileOf, CERTIFICATES_DIR } from "../../model/sites.ts";
import { hostnameOf, isSilent, isWanted, stateOf } from "../../model/task-state.ts";
import { trustedAmong } from "../../model/trusted-proxies.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type Secret, type Task } from "../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import { runCommand, type CommandModules } from "../task-access/run-command.ts";
import { thumbprintOf } from "./caddy/challenge.ts";
import { caddyConfig } from "./caddy/config.ts";
import { outdatedCaddy, VERSION_SCRIPT } from "./caddy/version.ts";
import { closedFilesOf } from "./closed-sites.ts";
import { downHostsOf, type DownHost } from "./down-sites.ts";
import { queueFilesOf } from "./queued-requests.ts";
import { hashAhead } from "./passwords.ts";
import { hostsOf, proxyOf, type Host } from "./site-lookup.ts";
import { TEMPORARY_FILE, temporaryCertificate } from "./temporary-certificate.ts";
import { unpooledFilesOf } from "./unpooled-sites.ts";

const AT_ONCE_MAX = 8;
const COMMAND_LIMIT_MS = 60_000;
const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 30_000;

/** A new task needs a moment until Caddy listens, so the first failures are not reported. */
const QUIET_FAILURES = 5;

/** The most files in one command. A shell reads byte by byte, so more certificates might exceed the command's time limit. */
const FILES_AT_ONCE = 25;

/**
 * The script that updates a proxy. Its input is a line with the names of all wanted files, and a line for each new
 * file. Then follows either `more`, or an empty line and the configuration. Each file is replaced atomically. If the
 * input breaks off, `read` fails and nothing is removed. Caddy's version is printed last, because only the end of the
 * output is kept.
 */
export const SCRIPT = `set -e; umask 077; cd "$1"
read -r names
while read -r name pem || exit; [ -n "$pem" ]; do printf %b "$pem" >.new; mv .new "$name"; done
[ "$name" != more ] || exit 0
for file in *; do case " $names " in *" $file "*) ;; *) rm -f "$file" ;; esac; done
caddy reload --config -
${VERSION_SCRIPT}`;

/**
 * The content and digest of a marker file. Caddy checks only whether such a file exists, which changes how it treats a
 * site without a reload.
 */
const MARKER = "held";

export type UpdateModules = CommandModules & WithStore<"clock" | "random">;

/** The digest of each host and marker file, by its name. */
type Digests = Readonly<Record<string, string>>;

interface Wanted {
  readonly hosts: readonly Host[];
  readonly down?: readonly DownHost[];
  readonly markers: readonly string[];
  readonly digests: Digests;
  readonly config: string;
  /** The self-made certificate that a proxy presents for a name that has none yet. */
  readonly temporary?: string;
}

/** What this leader knows of one proxy. A new leader knows nothing, and sends everything again. */
interface Sent {
  wanted: Wanted | undefined;
  failures: number;
  error: string;
  /** The proxy's Caddy version if that is outdated, or else "". Undefined until the proxy has accepted a configuration. */
  outdatedCaddy?: string;
  isBusy: boolean;
}

/** The inputs of the commands that bring a proxy from `before` to `wanted`. Only the last has the configuration, which makes it ready. */
export function inputsOf(wanted: Wanted, before: Digests): readonly string[] {
  const { hosts, down = [], markers, config, temporary } = wanted;
  const keyed = [
    ...[...hosts, ...down].map(({ name, digest, certificate }) => ({
      name,
      digest,
      pem: certificate?.pem,
    })),
    { name: TEMPORARY_FILE, digest: TEMPORARY_FILE, pem: temporary },
  ].filter(({ pem }) => pem);
  const names = [...keyed.map(({ name }) => certificateFileOf(name)), ...markers].join(" ");
  const files = keyed
    .filter(({ name, digest }) => before[name] !== digest)
    .map(({ name, pem }) => `${certificateFileOf(name)} ${pem?.replaceAll(/\r?\n/g, "\\n")}`);
  files.push(...markers.filter((name) => !before[name]).map((name) => `${name} ${MARKER}`));
  const inputs: string[] = [];
  while (files.length > FILES_AT_ONCE)
    inputs.push([names, ...files.splice(0, FILES_AT_ONCE), "more\n"].join("\n"));
  return [...inputs, [names, ...files, "", config].join("\n")];
}

function passwordsIn(view: StoreView): readonly Secret[] {
  return [...view.service.by("network", proxyOf(view)?.networkId ?? "")].flatMap(
    ({ spec }) => view.secret.get(spec?.https?.passwordId ?? "") ?? [],
  );
}

function wantedIn(
  view: StoreView,
  temporary: string | undefined,
  nowMs: number,
): Wanted | undefined {
  const proxy = proxyOf(view);
  if (!proxy) return undefined;
  const hosts = hostsOf(view, proxy);
  const down = downHostsOf(view, hosts, nowMs);
  const markers = [
    ...queueFilesOf(view, hosts),
    ...closedFilesOf(hosts),
    ...unpooledFilesOf(hosts),
  ];
  const digests = Object.fromEntries([
    ...[...hosts, ...down].map(({ name, digest }) => [name, digest] as const),
    ...markers.map((name) => [name, MARKER] as const),
    ...(temporary ? [[TEMPORARY_FILE, TEMPORARY_FILE] as const] : []),
  ]);
  const trustedProxies = trustedAmong(proxy.spec.trustedProxies, view.network.all());
  const settings = {
    thumbprint: thumbprintOf(proxy.accountKey),
    accountKey: proxy.accountKey,
    spec: { ...proxy.spec, trustedProxies },
  };
  const config = caddyConfig(hosts, settings, down);
  return { hosts, down, markers, digests, config, temporary };
}

/**
 * The tasks of the proxy that can be reached. One on a node that is not ready keeps what it has, and is updated when it
 * is back.
 */
function liveProxies(view: StoreView): readonly Task[] {
  return [...view.task.by("service", proxyOf(view)?.serviceId ?? "")].filter(
    (task) =>
      isWanted(task) &&
      (stateOf(task) === TaskState.STARTING || stateOf(task) === TaskState.RUNNING) &&
      !isSilent(view.node.get(task.nodeId)),
  );
}

class ProxyUpdates implements Controller {
  readonly kinds = [
    "proxy",
    "service",
    "siteCertificate",
    "task",
    "node",
    "handover",
    "network",
    "stack",
    "secret",
  ] as const;
  readonly #modules: UpdateModules;
  readonly #scope: Scope;
  readonly #limit = new Limit(AT_ONCE_MAX);
  #sent = new Map<string, Sent>();
  #wanted: Wanted | undefined;
  #temporary: string | undefined;
  #isDue = true;
  #wake: () => void = () => {};

  constructor(modules: UpdateModules, scope: Scope) {
    this.#modules = modules;
    this.#scope = scope;
  }

  init(_: StoreView, wake: () => void): void {
    this.#wake = wake;
  }

  mark(event: StoreEvent): void {
    const { view } = this.#modules.store;
    if (event.kind === "task") {
      const { serviceId } = event.object;
      const hasSites = Boolean(view.service.get(serviceId)?.spec?.https);
      this.#isDue ||= hasSites || serviceId === proxyOf(view)?.serviceId;
    } else if (event.kind === "service")
      this.#isDue ||= Boolean(event.object.spec?.https ?? event.old?.spec?.https);
    else this.#isDue = true;
  }

  async act(signal: AbortSignal): Promise<undefined> {
    if (!this.#isDue) return;
    this.#isDue = false;
    const proxy = proxyOf(this.#modules.store.view);
    // Abortable, because the next leadership term cannot begin until this loop has ended.
    if (proxy)
      this.#temporary ??= await abortable(temporaryCertificate(proxy, this.#modules), signal);
    const { view } = this.#modules.store;
    await hashAhead(passwordsIn(view), this.#modules.clock, signal);
    const latest = wantedIn(view, this.#temporary, this.#modules.clock.now());
    const isSame =
      latest?.config === this.#wanted?.config &&
      isDeepStrictEqual(latest?.digests, this.#wanted?.digests);
    if (!isSame) this.#wanted = latest;
    const wanted = this.#wanted;
    const tasks = liveProxies(view);
    const known = this.#sent;
    this.#sent = new Map();
    for (const task of tasks) {
      const sent = known.get(task.id) ?? {
        wanted: undefined,
        failures: 0,
        error: "",
        isBusy: false,
      };
      this.#sent.set(task.id, sent);
      if (wanted && sent.wanted !== wanted && !sent.isBusy)
        this.#scope.run((inner) => this.#update(task, sent, wanted, inner));
    }
    await this.#noteStatus(tasks, signal);
  }

  async #update(task: Task, sent: Sent, wanted: Wanted, signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#modules;
    sent.isBusy = true;
    const error = await this.#limit.run(() => this.#send(task, sent, wanted, signal), signal);
    // After a failure it is unknown which files the proxy has, so all are sent again.
    sent.wanted = error === "" ? wanted : undefined;
    sent.failures = error === "" ? 0 : sent.failures + 1;
    const node = hostnameOf(task.nodeId, (id) => store.view.node.get(id));
    sent.error =
      sent.failures > QUIET_FAILURES ? `the proxy on ${node} takes no configuration: ${error}` : "";
    if (error !== "")
      await sleep(clock, Math.min(RETRY_MIN_MS * 2 ** (sent.failures - 1), RETRY_MAX_MS), signal);
    sent.isBusy = false;
    this.#isDue = true;
    this.#wake();
  }

  /** Sends `wanted` to one proxy. Returns the error message, or "" on success. */
  async #send({ id }: Task, sent: Sent, wanted: Wanted, signal: AbortSignal): Promise<string> {
    const late = new SwarmError("deadline", "it does not answer");
    const command = ["sh", "-c", SCRIPT, "sh", CERTIFICATES_DIR];
    try {
      for (const text of inputsOf(wanted, sent.wanted?.digests ?? {})) {
        using limit = deadline(this.#modules.clock, COMMAND_LIMIT_MS, signal, late);
        const update = { taskId: id, command, input: Buffer.from(text), client: "proxy" };
        const { exit, printed } = await runCommand(update, this.#modules, limit.signal);
        // Keep only Caddy's error. The log lines before it have timestamps, which would change the stored status on
        // every attempt.
        if (exit !== 0) return printed.replace(/^.*Error: /, "") || `exit status ${exit}`;
        if (printed !== "") sent.outdatedCaddy = outdatedCaddy(printed);
      }
      return "";
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      return error.message;
    }
  }

  /** A name counts as served when all running proxies have it. One that is starting gets no clients yet. */
  async #noteStatus(tasks: readonly Task[], signal: AbortSignal): Promise<void> {
    const running = tasks.filter((task) => stateOf(task) === TaskState.RUNNING);
    const isEverywhere = (name: string, digest: string): boolean =>
      running.length > 0 &&
      running.every(({ id }) => this.#sent.get(id)?.wanted?.digests[name] === digest);
    const error = [...this.#sent.values()].find((one) => one.error !== "")?.error ?? "";
    await this.#modules.store.update((tx) => {
      const proxy = proxyOf(tx.view);
      const before = proxy?.status ?? make("ProxyStatus");
      // A new leader keeps the stored version until every running proxy has reported its own.
      const versions = running.map(
        ({ id }) => this.#sent.get(id)?.outdatedCaddy ?? before.outdatedCaddy,
      );
      const outdated = versions.find(Boolean) ?? "";
      const served: Record<string, string> = {};
      for (const { name, digest } of this.#wanted?.hosts ?? []) {
        const known = isEverywhere(name, digest) ? digest : before.served[name];
        if (known) served[name] = known;
      }
      const isSame =
        error === before.error &&
        outdated === before.outdatedCaddy &&
        isDeepStrictEqual(served, { ...before.served });
      if (proxy && !isSame)
        tx.update("proxy", { ...proxy, status: { served, error, outdatedCaddy: outdated } });
    }, signal);
  }
}

export async function runProxyUpdates(modules: UpdateModules, signal: AbortSignal): Promise<void> {
  const scope = new Scope(signal);
  scope.run((inner) => runController(new ProxyUpdates(modules, scope), modules, inner));
  await scope.join();
}
