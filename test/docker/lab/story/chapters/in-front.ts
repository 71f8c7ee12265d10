import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { blockWith } from "../../../../docs/blocks.ts";
import { assertHasExcerpt } from "../../../../docs/example.ts";
import { startPebble } from "../../../../lab/https.ts";
import type { Machine } from "../../../../lab/machine.ts";
import { DOMAIN } from "../../../../lab/team.ts";
import { until } from "../../../../system/until.ts";
import type { Story } from "../story.ts";

const PAGE = "docs/https.md#run-behind-a-cdn-or-load-balancer";
/** From Debian's package nginx-light. */
const NGINX = "/usr/sbin/nginx";
/** So short that the swarm renews it by itself during the story. */
const CERTIFICATE_S = 150;
const WAIT_MS = 240_000;
const FORGED = "-H 'X-Forwarded-For: 192.0.2.66' -H 'X-Forwarded-Proto: https'";

const machineOf = ({ team }: Story): Machine => team.nodes[0]!;

/** Like a CDN, it redirects all of HTTP, also challenges, and does not verify the node's certificate. */
function configure(story: Story, scheme: "http" | "https"): void {
  const config = `user root; pid /root/nginx.pid; events {}
http {
  access_log /root/access.log;
  server { listen 80; access_log off; return 301 https://$host$request_uri; }
  server {
    listen 443 ssl;
    ssl_certificate /root/root.crt;
    ssl_certificate_key /root/nginx.key;
    location / {
      proxy_pass ${scheme}://${machineOf(story).address};
      proxy_http_version 1.1;
      proxy_ssl_server_name on;
      proxy_ssl_name $host;
      proxy_set_header Host $host;
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
      proxy_set_header X-Forwarded-Proto $scheme;
    }
  }
}`;
  story.team.laptop.write("/root/nginx.conf", config);
}

/** The domain leads to nginx on the laptop, which ends TLS with a certificate of its own. */
export function nginxInFront(story: Story): void {
  describe("before the first day", () => {
    it("puts nginx in front", async () => {
      const { laptop, site } = story.team;
      await laptop.run("systemctl stop pebble");
      laptop.write("/root/acme.crt", (await startPebble(laptop, laptop.address, CERTIFICATE_S)).ca);
      const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=nginx -addext subjectAltName=DNS:${DOMAIN}`;
      const [key, chain] = [laptop.file("/root/nginx.key"), laptop.file("/root/root.crt")];
      execFileSync("openssl", [...request.split(" "), "-keyout", key, "-out", chain], {
        stdio: "pipe",
      });
      for (const one of site.machines) {
        const hosts = fs.readFileSync(one.file("/etc/hosts"), "utf8");
        const record = `${machineOf(story).address} ${DOMAIN}`;
        one.write("/etc/hosts", hosts.replace(record, `${laptop.address} ${DOMAIN}`));
      }
      await laptop.copy([NGINX], "/usr/local/bin");
      configure(story, "https");
      await laptop.run(
        "mkdir -p /var/lib/nginx && systemd-run --unit nginx --service-type forking nginx -c /root/nginx.conf",
      );
      story.front = laptop;
    });
  });
}

/** The commands of the guide. */
export function inFront(story: Story): void {
  const state = (): Promise<string> =>
    story.team.laptop.run("swarm proxy ls --format '{{.State}}'");
  /** What the service is told about a visitor on the machine who makes up its headers. */
  const seen = (flags = ""): Promise<string> =>
    machineOf(story).run(`curl -sSkf -m 20 ${FORGED} ${flags} https://${DOMAIN}/cgi-bin/client`);
  const awaitVisitor = (): Promise<unknown> =>
    until(
      "the service sees the visitor",
      async () => (await seen()) === `${machineOf(story).address} https`,
      WAIT_MS,
    );
  const awaitReady = (): Promise<unknown> =>
    until("the site is ready", async () => (await state()) === "ready", WAIT_MS);

  describe("behind nginx", () => {
    it("gives the service the visitor's address once nginx is trusted", async () => {
      const { address } = story.team.laptop;
      assert.equal(await seen(), `${address} https`);
      const { text, output = "" } = blockWith(PAGE, "--trusted-proxy");
      const own = (words: string): string => words.replace("192.0.2.0/24", `${address}/32`);
      assertHasExcerpt(await story.type(own(text)), own(output));
      await awaitVisitor();
    });

    it("renews the certificate, although nginx redirects the challenge", async () => {
      const { laptop } = story.team;
      const serial = (): Promise<string> =>
        laptop.run(
          `openssl s_client -connect ${machineOf(story).address}:443 -servername ${DOMAIN} </dev/null | openssl x509 -noout -serial`,
        );
      const challenges = async (): Promise<number> =>
        Number(await laptop.run("grep -c 'acme-challenge.* 200 .*Pebble' access.log"));
      const [challengesBefore, before] = [await challenges(), await serial()];
      const isRenewed = async (): Promise<boolean> =>
        (await serial()) !== before && (await challenges()) > challengesBefore;
      await until("another challenge has led to another certificate", isRenewed, WAIT_MS);
      await awaitReady();
      await story.assertDataIsWhole();
    });

    it("serves what nginx forwards over plain HTTP, without a loop", async () => {
      configure(story, "http");
      await story.team.laptop.run("systemctl restart nginx");
      await awaitVisitor();
      await story.assertDataIsWhole();
    });

    it("leaves TLS to nginx, also after the next deployment", async () => {
      await story.type(blockWith(PAGE, "--https-tls").text);
      const said = await story.type(story.up);
      assert.ok(said.includes(`https://${DOMAIN} ready`), said);
      assert.equal(
        await story.type("swarm proxy ls --format '{{.State}}/{{.Expires}}'"),
        "ready/\n",
      );
      await awaitVisitor();
      assert.match(await story.type("swarm proxy enable --trusted-proxy ''", 1), /has to remain/);
    });

    it("does not trust what a node relays, even if a trusted range has its address", async () => {
      await story.type("swarm proxy enable --trusted-proxy 10.0.0.0/8");
      const direct = `--connect-to ::${machineOf(story).address}:`;
      await until("the range counts", async () => (await seen(direct)) === "192.0.2.66 https");
      assert.match(await seen("--connect-to ::127.0.0.1:"), /^10\.[\d.]+ https$/);
    });
  });
}
