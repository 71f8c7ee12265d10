import pc from "picocolors";
import { cancelled, onAbort } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { runChecks, timed, type Measures } from "./check.ts";
import { DemoCluster } from "./cluster.ts";
import { serveDashboard } from "./dashboard.ts";
import { importImage, removeImage } from "./image.ts";
import { parseOptions, type DemoOptions } from "./options.ts";
import { swarm } from "./swarm-node.ts";
import { WebService } from "./web.ts";

/** Prints one line of progress with the seconds since the start. */
function narrator(): (text: string) => void {
  const start = systemClock.monotonic();
  return (text) => {
    const seconds = ((systemClock.monotonic() - start) / 1000).toFixed(1).padStart(6);
    process.stdout.write(`${pc.dim(`${seconds} s`)}  ${text}\n`);
  };
}

async function show(cluster: DemoCluster, web: WebService): Promise<void> {
  const node = cluster.manager();
  const say = (text: string): void => void process.stdout.write(`${text}\n`);
  for (const args of [
    ["node", "ls"],
    ["service", "ps", "web"],
  ]) {
    say(`\n${pc.bold(`$ swarm ${args.join(" ")}`)}\n${await swarm(node, ...args)}`);
  }
  const answers = await web.answered();
  say("");
  for (const [i, node] of cluster.nodes.entries())
    say(`${pc.bold(`$ curl ${web.url(node)}`)}\n${answers[i]}`);
}

function invite(cluster: DemoCluster, web: WebService, dashboard: string): void {
  const manager = cluster.manager();
  const [worker] = cluster.workers;
  const host = `unix://${manager.socket}`;
  const lines = [
    `export SWARM_HOST=${host}`,
    "npx swarm node ls",
    "npx swarm dashboard        # the swarm in your browser again",
    "npx swarm service scale web=12",
    "npx swarm service update --env-add RELEASE=2 web",
    ...(worker ? [`kill -9 ${worker.pid}        # ${worker.name}: its replicas move`] : []),
    "npx swarm service logs web",
    `docker -H ${host} service ls        # the stock docker command works too`,
  ];
  process.stdout.write(`
Every node answers port ${web.port}, and each request goes to the next replica, wherever it runs:

  ${pc.bold(`curl ${web.url(cluster.nodes.at(-1) ?? manager)}`)}

Open ${pc.bold(web.url(manager))} in a browser and watch who answers. The dashboard shows the swarm:

  ${pc.bold(dashboard)}

Its link works once. Then try in another terminal, in this directory:

${lines.map((line) => `  ${line}`).join("\n")}

The swarm stays up until you press Ctrl-C. Logs and state are under ${cluster.root}; Ctrl-C removes them.
`);
}

async function run(options: DemoOptions, cluster: DemoCluster, measures: Measures): Promise<void> {
  const { say, signal } = cluster.modules;
  const web = new WebService(cluster, options);
  if (options.runtime === "docker") {
    say("importing the demo's image into the Docker Engine");
    await importImage();
  }
  say(`starting ${options.managers} managers and ${options.workers} workers`);
  measures.form_s = await timed(cluster, () => cluster.form());
  say(`service web, ${options.replicas} replicas, under the ${options.runtime} runtime`);
  measures.create_to_answered_s = await timed(cluster, async () => {
    measures.create_to_running_s = await timed(cluster, async () => {
      await web.create();
      await web.running(options.replicas);
    });
    await web.answered();
  });
  say(`every node answers port ${web.port}`);
  if (options.check) {
    await runChecks(cluster, web, options, measures);
    return;
  }
  await show(cluster, web);
  invite(cluster, web, await serveDashboard(cluster.manager(), signal));
  await new Promise<void>((resolve) => onAbort(signal, resolve));
}

/** Removes everything that the demo created. The service is removed first, so that its tasks stop cleanly. */
async function cleanUp(options: DemoOptions, cluster: DemoCluster): Promise<void> {
  cluster.modules.say("removing the service, the nodes and their state");
  cluster.follow(new AbortController().signal);
  const web = new WebService(cluster, options);
  try {
    await web.remove();
    await web.gone();
  } catch {
    // There is no service yet, or no manager left to ask. The nodes are stopped in any case.
  }
  await cluster.remove();
  if (options.runtime === "docker") await removeImage();
}

async function main(): Promise<void> {
  const options = parseOptions(process.argv.slice(2));
  const abort = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const)
    process.on(name, () => abort.abort(cancelled("interrupted")));
  const say = narrator();
  const cluster = new DemoCluster(options, { clock: systemClock, signal: abort.signal, say });
  const measures: Measures = {
    form_s: 0,
    create_to_running_s: 0,
    create_to_answered_s: 0,
    leader_kill_to_write_s: 0,
    worker_kill_to_rescheduled_s: 0,
    update_s: 0,
    scale_up_s: 0,
    rm_s: 0,
    requests_sent: 0,
    requests_lost: 0,
    requests_cut: 0,
  };
  let ok = false;
  try {
    await run(options, cluster, measures);
    ok = true;
  } catch (error) {
    if (!isSwarmError(error, "cancelled")) {
      process.stderr.write(`${pc.red("failed")}: ${messageOf(error)}\n`);
      for (const node of cluster.nodes)
        process.stderr.write(`\n--- last lines of ${node.name}'s log\n${node.logTail()}\n`);
    }
  }
  await cleanUp(options, cluster);
  if (options.check) process.stdout.write(`${JSON.stringify({ ok, ...measures })}\n`);
  process.exitCode = ok || abort.signal.aborted ? 0 : 1;
}

await main();
