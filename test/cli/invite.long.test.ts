import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { assertMentions } from "../assert-error.ts";
import { eventually } from "../fakes/eventually.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import type { World } from "./harness.ts";
import { answering } from "./project-rig.ts";

const shop = (site = "web", more = ""): string => `
  web:
    image: web:1
    secrets: [key, outer]
    ${site === "web" ? "deploy: { labels: { skep.https: 'shop.test:80' } }" : ""}
  db:
    image: db:1
    volumes: ["data:/data"]
    ${more}
  front:
    image: front:1
    ${site === "front" ? "deploy: { labels: { skep.https: 'shop.test:80' } }" : ""}
volumes: { data: {} }
secrets:
  key: { file: ./key }
  outer: { external: true }`;

describe("swarm invite", () => {
  let rig: ComposeRig;
  const secretIn = (text: string): string => /^skep_.*/m.exec(text)?.[0] ?? assert.fail(text);
  const withToken = (token: string): World => ({ connect: async () => rig.clientWith(token) });
  const invite = (words: string, status = 0, world?: World): Promise<string> =>
    rig.swarm(`invite ${words}`, status, world);
  async function loggedIn(text: string): Promise<World> {
    return withToken((await send(rig.clientWith(secretIn(text)), "POST /skep/v1/login")).Token);
  }
  /** Everything that an invitation may change. */
  const state = async (): Promise<string> =>
    [
      await rig.swarm("team ls -o wide"),
      await rig.swarm("access ls"),
      await rig.swarm("token ls -q"),
      (await send(rig.admin, "GET /skep/v1/access-port")).Port,
      await rig.labels("skep.team"),
    ].join("\n");

  beforeEach(async () => {
    rig = await openComposeRig();
    rig.write("shop/key", "key");
    await rig.swarm(`secret create outer ${rig.root}/shop/key`);
    await rig.up(shop());
    await rig.fill("shop_data", "shop_db");
    await rig.up("  app: { image: blog:1 }", "-p blog");
    rig.project(shop());
  });
  afterEach(() => rig.close());

  it("says what it would do, and changes nothing without a confirmation", async () => {
    const before = await state();
    assert.match(
      await invite("ada --project shop --plan"),
      /open TCP port 2376[^]*create the team shop[^]*use shop\.test[^]*give project shop[^]*give secret outer[^]*invite ada as operator in team shop/,
    );
    assert.match(await invite("ada --project shop", 1), /add --yes(?! --project)/);
    await invite("ada --project shop", 1, answering("n"));
    assert.match(await invite("ada --project shpo --yes", 1), /shpo: it has no services/);
    assert.match(await invite("ada --yes", 1), /name the project with --project/);
    await invite("ada --project shop --role admin --yes", 125);
    assert.equal(await state(), before);
  });

  it("lets a colleague and the admin both deploy, take down and move the site", async () => {
    const ada = await loggedIn(await invite("ada --project shop --port 4000", 0, answering("y")));
    assert.equal((await send(rig.admin, "GET /skep/v1/access-port")).Port, 4000);
    assert.doesNotMatch(await rig.up(shop(), "", 0, ada), /Updating|Creating/);
    await rig.up(shop("front"), "", 0, ada);
    await rig.compose("down", 0, ada);
    await rig.deploy("", 0, ada);
    await rig.compose("down");
    assertMentions(await rig.deploy(), "swarm team unassign stack shop");
    await rig.compose("down", 0, ada);
    await rig.deploy();
    assert.doesNotMatch(await rig.deploy(), /Updating|Creating/);
    await rig.up(shop("web", "environment: { A: b }"), "", 0, ada);
    assert.equal(await rig.labels("skep.team"), "shop_db=shop shop_front=shop shop_web=shop");
  });

  describe("after a team's project is removed", () => {
    const BLOG = "  app: { image: blog:1 }";
    beforeEach(async () => {
      await invite("ada --project blog --yes");
      await rig.swarm("stack rm blog");
    });

    it("writes nothing until an admin decides, and takes it by the command that is named", async () => {
      await rig.up(BLOG, "-p blog --yes", 1);
      const refusal = await rig.up(BLOG, "-p blog", 1);
      assertMentions(refusal, "swarm up --team blog", "swarm team unassign stack blog");
      assert.doesNotMatch(
        (await rig.swarm("service ls")) + (await rig.swarm("network ls")),
        /blog/,
      );
      await rig.swarm(/first run: swarm (.*)/.exec(refusal)?.[1] ?? assert.fail(refusal));
      await rig.up(BLOG, "-p blog");
      assert.equal(await rig.labels("skep.team"), "");
    });

    it("keeps it the team's with --team, and then lets the admin deploy as before", async () => {
      await rig.up(BLOG, "-p blog --team blog");
      await rig.up(`${BLOG}\n  more: { image: more:1 }`, "-p blog");
      assert.equal(await rig.labels("skep.team"), "blog_app=blog blog_more=blog");
    });

    it("gives the team nothing that an admin creates with Docker's API", async () => {
      await rig.swarm(
        "service create -d --name blog_app -l com.docker.stack.namespace=blog blog:1",
      );
      assert.equal(await rig.labels("skep.team"), "");
    });
  });

  it("opens no other project, and the errors there name the command", async () => {
    const ada = await loggedIn(await invite("ada --project blog --yes"));
    const hint = /swarm invite NAME --project shop/;
    assert.match(await rig.deploy("", 1, ada), hint);
    assert.match(await rig.swarm("service inspect shop_db", 1, ada), hint);
    assert.doesNotMatch(await rig.swarm("secret ls", 0, ada), /outer|shop/);
    assert.match(await invite("bob --project blog --yes", 1, ada), /only an admin/);
  });

  it("makes a token for CI, and can be repeated", async () => {
    const first = await invite("ci --ci --project shop --ttl 48h --yes");
    assertMentions(first, "in 2 days", "swarm up --build --wait --yes -p shop");
    const second = await invite("ci --ci --project shop --yes");
    assert.match(
      second,
      /shop:\n +1\. create the token ci as operator[^]*Earlier.*swarm token rm \w+/,
    );
    for (const text of [first, second]) await rig.deploy("", 0, withToken(secretIn(text)));
  });

  it("keeps the role of somebody who is invited again, and names their other roles", async () => {
    await invite("ada --project shop --role viewer --yes");
    await rig.swarm("access grant ada --team red --role viewer");
    const text = await invite("ada --project shop --yes");
    assertMentions(text, "as viewer in team shop", "viewer in team red");
    assert.doesNotMatch(await rig.swarm("access ls"), /operator/);
  });

  it("keeps the role of a program whose token has expired", async () => {
    await invite("ci --ci --project shop --role viewer --ttl 1s --yes");
    await eventually("the token has expired", async () => (await rig.swarm("token ls -q")) === "");
    // A new token removes those that have ended.
    await invite("ada --project shop --yes");
    assertMentions(await invite("ci --ci --project shop --yes"), "token ci as viewer");
  });

  it("refuses a name that has a role in the whole swarm", async () => {
    await rig.swarm("access grant alex --role admin");
    const before = await state();
    assertMentions(
      await invite("alex --project shop --yes", 1),
      "swarm access invite --role admin alex",
    );
    assert.equal(await state(), before);
  });

  it("names a project of the team that is down", async () => {
    await invite("ada --project shop --yes");
    await rig.swarm("stack rm shop");
    assert.match(
      await invite("bob --project blog --team shop --yes"),
      /bob also gets what else team shop has: .*project shop/,
    );
  });

  it("uses a team that has other members or projects only if it is named", async () => {
    await invite("bob --project blog --team shop --yes");
    const before = await state();
    assertMentions(await invite("ada --project shop --yes", 1), "bob, project blog", "--team shop");
    assert.match(await invite("ada --project blog --team red --yes", 1), /belongs to team shop/);
    assert.equal(await state(), before);
    assert.match(
      await invite("ada --project shop --team shop --yes"),
      /ada also gets what else team shop has: project blog\.\n.*members get shop too: bob\./,
    );
  });

  it("refuses to split a domain between two owners", async () => {
    await rig.up(
      "  app: { image: blog:1, deploy: { labels: { skep.https: 'shop.test/blog:80' } } }",
      "-p blog",
    );
    assert.match(await invite("ada --project shop --yes", 1), /shares a domain with .*stack blog/);
    assert.equal(await rig.labels("skep.team"), "");
  });

  it("leaves a secret that others use, and says what stays with the admin", async () => {
    await rig.swarm("service update -d --secret-add outer blog_app");
    await rig.up(shop("web", "cap_add: [SYS_ADMIN]"));
    const text = await invite("ada --project shop --yes");
    assert.match(text, /admin.*shop_db.*SYS_ADMIN/);
    assert.match(text, /secret outer.*swarm down.*admin/);
    assert.match(text, /admin.*shop_db.*swarm backup create/);
    assert.doesNotMatch(await rig.swarm("secret inspect outer"), /skep\.team/);
    assert.match(await rig.deploy("", 1, await loggedIn(text)), /may not have the capability/);
  });
});
