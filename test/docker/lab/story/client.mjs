// client.mjs NAME CA LOGIN ADDRESS…: posts numbered rows and files to the site, at each address in turn, until its input ends.
// Prints "rows N" or "files N" for each that the site has acknowledged.
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import { setTimeout } from "node:timers/promises";

const PAUSE_MS = 500;
const ANSWER_MS = 5_000;
// Each request stores this many further rows or files, so that more data does not also mean more requests.
const EXTRAS = Number(process.env.SKEP_STORY_DATA ?? 1) - 1;

const [name, caFile, auth, ...addresses] = process.argv.slice(2);
const ca = fs.readFileSync(caFile);
const site = { servername: name, headers: { Host: name, "X-Extras": EXTRAS }, ca, auth };

async function isStored(kind, n) {
  const request = https.request({
    ...site,
    host: addresses[n % addresses.length],
    method: "POST",
    path: `/cgi-bin/${kind}?${n}`,
    timeout: ANSWER_MS,
  });
  request.on("timeout", () => request.destroy()).on("error", () => {});
  const [reply] = await once(request.end(`upload ${n}\n`), "response");
  return reply.statusCode === 200 && (await reply.toArray()).join("") === "stored\n";
}

/** Prints what request `n` has stored. The scripts in project/cgi-bin name the extras in the same way. */
function report(kind, n) {
  console.log(`${kind} ${n}`);
  for (let i = 1; i <= EXTRAS; i++)
    console.log(`${kind} ${kind === "rows" ? -(n * EXTRAS + i) : `${n}-${i}`}`);
}

process.stdin.on("end", () => process.exit()).resume();
// It does not wait for answers, so a machine that is off does not slow it down.
for (let n = 1; ; n++) {
  for (const kind of ["rows", "files"])
    isStored(kind, n).then(
      (isAcknowledged) => isAcknowledged && report(kind, n),
      () => {},
    );
  await setTimeout(PAUSE_MS);
}
