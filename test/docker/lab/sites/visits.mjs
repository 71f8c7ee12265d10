// visits.mjs ADDRESS CA DIR: begins a POST request for shop.example.com ten times a second, each on a new connection,
// until DIR/stop exists. Creates DIR/served at the first answer, and prints in the end what the clients have noticed.
import fs from "node:fs";
import https from "node:https";
import { setTimeout } from "node:timers/promises";

const [host, caFile, dir] = process.argv.slice(2);
const name = "shop.example.com";
const ca = fs.readFileSync(caFile);
const options = { host, ca, servername: name, headers: { Host: name }, method: "POST" };
const seen = { served: 0, failed: 0, longestSilenceMs: 0, slowestMs: 0 };
const uptimeMs = () => Math.round(process.uptime() * 1_000);
let lastMs;

async function visit() {
  const beganMs = uptimeMs();
  const status = await new Promise((resolve) => {
    https
      .request({ ...options, agent: false, timeout: 20_000 }, (reply) =>
        resolve(reply.on("error", () => {}).resume().statusCode),
      )
      .on("timeout", function () {
        this.destroy();
      })
      .on("error", () => resolve(0))
      .end("row");
  });
  if (status !== 200) {
    seen.failed++;
    return;
  }
  const nowMs = uptimeMs();
  if (seen.served++ === 0) fs.writeFileSync(`${dir}/served`, "");
  seen.longestSilenceMs = Math.max(seen.longestSilenceMs, nowMs - (lastMs ?? nowMs));
  seen.slowestMs = Math.max(seen.slowestMs, nowMs - beganMs);
  lastMs = nowMs;
}

const visits = [];
while (!fs.existsSync(`${dir}/stop`)) {
  visits.push(visit());
  await setTimeout(100);
}
await Promise.all(visits);
console.log(JSON.stringify(seen));
