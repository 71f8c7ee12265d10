/** Renews docs/pictures from the story's shop. It is run by hand, as docs/testing.md says. */
import { spawn } from "node:child_process";
import path from "node:path";
import { linkOf } from "../../../dashboard/open-browser.ts";
import { assertReadable } from "../../../dashboard/readable.ts";
import { setUpOffSite } from "./chapters/backups.ts";
import { firstDay } from "./chapters/first-day.ts";
import { openLaptopBrowser } from "./laptop-browser.ts";
import { tell, type Story } from "./story.ts";

const PICTURES = path.join(import.meta.dirname, "../../../../docs/pictures");
const VIEWPORT = { width: 1360, height: 860 };
const WAIT_MS = 180_000;

async function takePictures(story: Story): Promise<void> {
  // It ends with the laptop.
  const [program = "", ...args] = story.team.laptop.command("swarm", "dashboard", "--url");
  let printed = "";
  spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] }).stdout.on(
    "data",
    (chunk: Buffer) => (printed += chunk.toString()),
  );
  await using browser = await openLaptopBrowser(story.team);
  const page = await browser.newPage({ viewport: VIEWPORT, locale: "en-GB" });
  page.setDefaultTimeout(WAIT_MS);
  const take = async (name: string): Promise<void> => {
    await page.screenshot({ path: path.join(PICTURES, `${name}.png`) });
    await assertReadable(page, name);
  };

  await page.goto(await linkOf({ text: () => printed }));
  const shop = page.getByRole("row", { name: /^shop healthy .* ago, off-site$/ });
  await shop.waitFor();
  await page.locator(".tile.running").first().waitFor();
  await take("dashboard");

  await shop.getByRole("link", { name: "shop", exact: true }).click();
  await page.locator(".log li").first().waitFor();
  await page.getByRole("button", { name: "Restore" }).first().waitFor();
  await page.setViewportSize({ ...VIEWPORT, height: 1200 });
  await take("project");

  await story.type("swarm service scale shop_web=4");
  await story.type(
    "swarm service update --detach --update-steps 25%,wait,50% --env-add RELEASE=3 shop_web",
  );
  await page.getByRole("link", { name: "shop_web", exact: true }).first().click();
  await page.getByText("Step 2: waiting for you").waitFor();
  await page.setViewportSize(VIEWPORT);
  await take("service");
}

function pictures(story: Story): void {
  describe("the pictures", () => {
    it("makes a second release", () => story.type(`RELEASE=2 ${story.up}`));

    it("backs it up with the swarm's schedule, also off-site", async () => {
      await story.type("swarm backup create shop_db && swarm backup create shop_web");
      await setUpOffSite(story);
    });

    it("shows the shop in the dashboard", () => takePictures(story));
  });
}

tell("pictures of a shop on three machines", 3, [firstDay, pictures]);
