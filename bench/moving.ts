import { addImage } from "../test/docs/setting.ts";
import { DockerSwarm } from "../test/lab/docker-swarm.ts";
import { missingForMachines } from "../test/lab/image.ts";
import { copyPackage } from "../test/lab/install-skep.ts";
import type { Machine } from "../test/lab/machine.ts";
import { buildServerPackage } from "../test/lab/server-package.ts";
import { Site } from "../test/lab/site.ts";
import { allowSsh } from "../test/lab/ssh.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { wantsAny, type BenchModules, type BenchOptions } from "./suite.ts";

/** Seconds by case. */
type Round = Readonly<Record<string, number>>;

async function onSite(measure: (site: Site) => Promise<Round>): Promise<Round> {
  const site = await Site.open();
  try {
    return await measure(site);
  } finally {
    await site.close();
  }
}

/** Moves a swarm of `size` managers to Skep and back. */
async function move(site: Site, size: number, { clock }: BenchModules): Promise<Round> {
  const swarm = await DockerSwarm.open(site, size, size);
  for (const machine of swarm.machines) await copyPackage(machine);
  const round: Record<string, number> = {};
  for (const verb of ["run", "export"]) {
    const startMs = clock.monotonic();
    const downMs = await swarm.downtimeMs(() => swarm.first.run(`swarm migrate ${verb} --yes`));
    round[`migrate/${size}/${verb}`] = (clock.monotonic() - startMs) / 1_000;
    round[`migrate/${size}/${verb}/down`] = downMs / 1_000;
  }
  return round;
}

/** The three commands of docs/machines.md, until each machine serves the page. */
async function add(site: Site, deb: string, { clock }: BenchModules): Promise<Round> {
  const first: Machine = await site.add("m1");
  const others = [await site.add("m2"), await site.add("m3")];
  await allowSsh(site, site.machines);
  await first.copy([deb]);
  for (const machine of site.machines) {
    await machine.boot();
    await addImage(machine, "nginx:1.26");
  }
  const startMs = clock.monotonic();
  await first.run(`set -e
    dpkg --install skep_*.deb
    swarm node add --init --role manager localhost ${others.map(({ address }) => address).join(" ")}
    swarm service create --name web --replicas 3 --publish 8080:80 nginx:1.26`);
  for (const { address } of site.machines) await first.run(`curl -fsS http://${address}:8080/`);
  return { "add/3": (clock.monotonic() - startMs) / 1_000 };
}

/** How long it takes to set up Skep: from a Docker swarm, and from machines that have only Docker. */
export async function movingSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const missing = missingForMachines();
  if (missing !== "") throw new Error(missing);
  const deb = wantsAny(options, "add/3") ? buildServerPackage(modules.directory, "deb") : "";
  const rounds: Round[] = [];
  for (let count = 1; count <= options.rounds; count++) {
    modules.say(`round ${count} of ${options.rounds}`);
    for (const size of [1, 3].filter((one) => wantsAny(options, `migrate/${one}`)))
      rounds.push(await onSite((site) => move(site, size, modules)));
    if (deb !== "") rounds.push(await onSite((site) => add(site, deb, modules)));
  }
  return [...new Set(rounds.flatMap(Object.keys))].map((name) =>
    resultOf({
      case: name,
      unit: "s",
      better: "lower",
      ours: rounds.flatMap((round) => round[name] ?? []),
    }),
  );
}
