/** Visitors who read and upload during one step, and count the requests that fail. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import path from "node:path";
import { createInterface } from "node:readline";
import { DOMAIN } from "../../../lab/team.ts";
import { until } from "../../../system/until.ts";
import { LOGIN } from "./customer.ts";
import type { Story } from "./story.ts";

/** Each step numbers its uploads from the next multiple of this, far above those of the customer. */
const UPLOADS_MAX = 1_000_000;

/** What visitors.mjs prints. */
interface Visits {
  readonly pages: number;
  readonly uploads: readonly number[];
  readonly failures: readonly string[];
}

const addressesOf = ({ team }: Story): readonly string[] =>
  team.nodes.filter(({ isRunning }) => isRunning).map(({ address }) => address);

export function pageOf(story: Story, name: string): Promise<string> {
  return story.team.laptop.run(
    `curl -f -m 30 --connect-to ::${addressesOf(story)[0]}: 'https://${DOMAIN}/${name}'`,
  );
}

/** Runs `step` under load. Every upload that was acknowledged meanwhile must be there afterwards. */
export async function visited(story: Story, step: () => Promise<unknown>): Promise<Visits> {
  const { site, laptop } = story.team;
  story.firstUpload += UPLOADS_MAX;
  const [program = "", ...args] = site.outside(
    process.execPath,
    path.join(import.meta.dirname, "visitors.mjs"),
    DOMAIN,
    laptop.file("/root/root.crt"),
    LOGIN,
    String(story.firstUpload),
    ...addressesOf(story),
  );
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  try {
    assert.equal((await lines.next()).value, "ready");
    await step();
  } finally {
    child.stdin.end();
  }
  const visits = JSON.parse((await lines.next()).value as string) as Visits;
  assert.ok(visits.pages > 0 && visits.uploads.length > 0, JSON.stringify(visits));
  const stored = await until("the site lists its uploads", async () => {
    const found = new Set((await pageOf(story, "cgi-bin/files?files")).split("\n"));
    return found.has("end") ? found : undefined;
  });
  const lost = visits.uploads.filter((n) => !stored.has(`${n}:upload ${n}`));
  assert.deepEqual(lost, [], "uploads are missing");
  return visits;
}
