/** Builds projects from the forms of keys. */
import * as fc from "fast-check";
import { parse } from "yaml";
import type { Project } from "./compare.ts";
import { OBJECT_FORMS, SERVICE_FORMS, type Form } from "./forms.ts";

/** The files that the forms name. Each directory has its own, so that a path from the wrong one shows. */
function filesIn(directory: string): Record<string, string> {
  const files = {
    "a.env": `A="a ${directory}" # comment\nexport B='$SET'\nDOT\nUNSET\n`,
    "b.env": "A = b\r\nC: ${A}-${SET}-${DOT}-${B:-none}\r\nSET=file\r\nD=$SET\r\n",
    "raw.env": '# comment\nA="raw" # $SET\nSET\n',
    "uses.env": "USED=${OWN:-unset}\n",
    "a.labels": `a=file ${directory}\n# comment\nq="b c" # comment\nv=\${SET}\n`,
    "b.labels": "a=other\nw='$SET'\ny=${q:-none}\n",
    "a.conf": `conf ${directory}`,
    "site/css/a.css": `css ${directory}`,
    "state/inner/a": "state",
  };
  return Object.fromEntries(Object.entries(files).map(([name, text]) => [directory + name, text]));
}

const FOLDER = {
  ...filesIn(""),
  ...filesIn("sub/"),
  ".env": "DOT=dot\nSET=hidden\n",
  "sub/base.yml": "services: { base: { image: base, env_file: a.env, volumes: [./state:/base] } }",
};

/** The services and objects that the forms name. */
const SERVICES = [
  "db: { image: db, user: db }",
  "dotted.name: { image: dotted }",
  "migrate: { image: migrate }",
  "built: { build: . }",
  "off: { image: off, profiles: [never], secrets: [absent] }",
];
const OBJECTS: Readonly<Record<string, readonly string[]>> = {
  networks: ["front: {}", "back.end: { driver: bridge }", "outside: { external: true }"],
  volumes: ["data: {}", "named: { name: own }", "outside: { external: true }"],
  secrets: [
    "token: { file: a.conf }",
    "variable: { environment: SET }",
    "absent: { file: absent }",
  ],
  configs: ["settings: { file: a.conf }", "inline: { content: text }"],
  models: ["model: { model: a }"],
};

/** The entries of a file's top-level mappings. */
type Sections = Readonly<Record<string, readonly string[]>>;

function fileOf(...parts: readonly Sections[]): string {
  const kinds = new Set(parts.flatMap(Object.keys));
  const sections = [...kinds].map((kind) =>
    [`${kind}:`, ...parts.flatMap((part) => part[kind] ?? [])].join("\n  "),
  );
  return `${sections.filter((text) => text.includes("\n")).join("\n")}\n`;
}

const SHARED: Sections = { services: SERVICES, ...OBJECTS };

function serviceOf(name: string, forms: readonly Form[], hasImage: boolean, file = 0): string {
  const fields = forms.map(
    ({ key, text }) => `${key}: ${text.replaceAll("SELF", `${name}-${file}`)}`,
  );
  const image =
    hasImage && !forms.some(({ key }) => key === "image") ? [`image: image-${name}`] : [];
  return `${name}: { ${[...image, ...fields].join(", ")} }`;
}

/** A service or an object, as each file has it in turn. */
export interface Case {
  readonly isObject: boolean;
  readonly forms: readonly Form[];
}

function sectionsOf({ isObject, forms }: Case, name: string, file: number): Sections {
  const form = forms[file];
  if (!form) return {};
  if (!isObject) return { services: [serviceOf(name, [form], file === 0, file)] };
  const use = { key: form.key, text: form.key === "volumes" ? `["${name}:/a"]` : `[${name}]` };
  return {
    services: file === 0 ? [serviceOf(name, [use], true)] : [],
    [form.key]: [`${name}: ${form.text.replaceAll("SELF", name)}`],
  };
}

/** One project for several cases, since starting Compose takes most of the time. */
export function projectOf(cases: readonly Case[]): Project {
  const inFile = (file: number) => cases.map((one, at) => sectionsOf(one, `case${at}`, file));
  const override = fileOf(...inFile(1));
  return {
    profiles: ["on"],
    folder: {
      ...FOLDER,
      "compose.yaml": fileOf(SHARED, ...inFile(0)),
      ...(override.trim() !== "" && { "compose.override.yaml": override }),
    },
  };
}

const tagged = (form: Form, tag: string): Form => ({ ...form, text: `${tag} ${form.text}` });

/** Where a later file contradicts an earlier one in these ways, Skep follows the later one (compose/README.md). */
function isContradiction(first: Form, later: Form): boolean {
  if (first.key === "gpus") return first.text === "all" && later.text !== "all";
  return first.text.startsWith("{ external: { name") && /false|name: (?!old)/.test(later.text);
}

function casesOf(
  all: readonly Form[],
  isObject: boolean,
): { readonly alone: Case[]; readonly merged: Case[] } {
  const laterOnes = (first: Form): readonly Form[] => {
    const same = all.filter((later) => later.key === first.key && !isContradiction(first, later));
    const override = tagged(
      same.find(({ text }) => text !== "null")!,
      "!override",
    );
    return [...same, override, { ...first, text: "!reset null" }, { ...first, text: "null" }];
  };
  return {
    alone: all.map((form) => ({ isObject, forms: [form] })),
    merged: all.flatMap((first) =>
      laterOnes(first).map((later) => ({ isObject, forms: [first, later] })),
    ),
  };
}

const CASES = [casesOf(SERVICE_FORMS, false), casesOf(OBJECT_FORMS, true)];
export const EACH_FORM: readonly Case[] = CASES.flatMap(({ alone }) => alone);
/** Each form under each other one of its key, and under `!override`, `!reset` and null. */
export const EACH_PAIR: readonly Case[] = CASES.flatMap(({ merged }) => merged);

const KEYS = [...new Set(SERVICE_FORMS.map(({ key }) => key))].filter((key) => key !== "extends");
/** Forms that set a second key could set it twice. */
const SINGLE = SERVICE_FORMS.filter(
  ({ key, text }) => Object.keys(parse(`{ ${key}: ${text} }`)).length === 1,
).filter(
  // See isContradiction.
  ({ key, text }) => key !== "gpus" || text !== "all",
);

function formOf(key: string): fc.Arbitrary<Form> {
  const forms = SINGLE.filter((form) => form.key === key);
  const plain = fc.constantFrom(...forms);
  return fc.oneof(
    { arbitrary: plain, weight: 8 },
    // Compose reads `!override null` as the text "null".
    plain.map((form) => (form.text === "null" ? form : tagged(form, "!override"))),
    fc.constant({ key, text: "!reset null" }),
  );
}

/** Some of `keys`, each in one of its forms. */
const fieldsOf = (keys: readonly string[]): fc.Arbitrary<readonly Form[]> =>
  fc.subarray([...keys]).chain((some) => fc.tuple(...some.map(formOf)));

const extending = (...bases: readonly string[]): fc.Arbitrary<readonly Form[]> =>
  fc.constantFrom([], ...bases.map((text) => [{ key: "extends", text }]));

const FROM_FILE = "{ file: sub/common.yml, service: common }";
/** Services may have the names of keys. */
const NAMES = ["web", "test", "dns", "logging", "command", "labels", "networks", "build"];

/** Projects of one to three files that set the same few keys, with `extends`, `include`, profiles and a name. */
export const mixedProjects: fc.Arbitrary<Project> = fc
  .tuple(
    // Keys with many forms are chosen more often.
    fc.uniqueArray(
      fc.constantFrom(...SINGLE.map(({ key }) => key).filter((key) => KEYS.includes(key))),
      { minLength: 2, maxLength: 5 },
    ),
    fc.constantFrom(...NAMES),
  )
  .chain(([keys, name]) => {
    const service = (own: string, file: number, ...bases: readonly string[]) =>
      fc
        .tuple(extending(...bases), fieldsOf(keys))
        .map((forms) => serviceOf(own, forms.flat(), file === 0, file));
    const services = (file: number) =>
      fc.tuple(service("parent", file, FROM_FILE), service(name, file, "parent", FROM_FILE));
    return fc.record({
      first: services(0),
      later: fc
        .tuple(services(1), services(2), fc.nat(2))
        .map(([one, two, count]) => [one, two].slice(0, count)),
      common: service("common", 1),
      included: service("included", 0),
      include: fc.constantFrom(
        "",
        "include: [sub/part.yml]",
        "include: [{ path: [sub/part.yml], project_directory: . }]",
        "include: [{ path: sub/part.yml, env_file: sub/a.env }]",
      ),
      title: fc.constantFrom("", "name: shop", "name: ${SET}-shop", "name: My.Shop"),
      name: fc.constantFrom(undefined, undefined, "given"),
      profiles: fc.constantFrom([], ["on"], ["set", "on"]),
      variables: fc.constantFrom<Record<string, string>>(
        {},
        { COMPOSE_PROFILES: "set" },
        { COMPOSE_PROJECT_NAME: "variable" },
      ),
      stem: fc.constantFrom("compose", "docker-compose"),
    });
  })
  .map(({ first, later, common, included, include, title, stem, ...call }) => {
    const names = [`${stem}.yml`, `${stem}.override.yml`, "sub/third.yml"].slice(
      0,
      later.length + 1,
    );
    const texts = [
      `${title}\n${include}\n${fileOf(SHARED, { services: first })}`,
      ...later.map((services) => fileOf({ services })),
    ];
    return {
      ...call,
      files: names.length > 2 ? names : [],
      folder: {
        ...FOLDER,
        ...Object.fromEntries(names.map((file, at) => [file, texts[at]!])),
        "sub/common.yml": fileOf({ services: [common] }),
        "sub/part.yml": fileOf({ services: [included] }),
        "sub/.env": "OWN=included\nDOT=hidden\n",
      },
    };
  });
