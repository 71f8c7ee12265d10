/** `npm run lab:image [-- ENGINE… | old-tools | new-tools]`: builds the machine images that are missing, or those tools. */
import { debianTools } from "./debian-tools.ts";
import { buildImage, ENGINE, engineOf } from "./image.ts";

if (process.argv[2] === "old-tools" || process.argv[2] === "new-tools") {
  console.log(debianTools(process.argv[2] === "old-tools" ? "old" : "new"));
  process.exit();
}

const wanted = process.argv.slice(2).map(engineOf);
for (const engine of wanted.length > 0 ? wanted : [ENGINE]) {
  const version = buildImage(engine);
  console.log(version);
  // Packages of Debian's testing suite change over time.
  if (!version.includes(` ${engine}.`))
    console.error(`warning: the tests expect Engine ${engine}; update test/lab/image.ts`);
}
