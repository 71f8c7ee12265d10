site_name: Skep
docs_dir: !ENV SKEP_PAGES
theme:
  name: material
  font: false
  features: [navigation.tabs, navigation.sections, content.code.copy]
markdown_extensions:
  - pymdownx.superfences
  # The same anchors as on GitHub.
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
validation:
  omitted_files: warn
  anchors: warn
not_in_nav: |
  README.md
  /docs/decisions/
  /test/
nav:
  - README.md
  - Start:
      - docs/tutorial.md
      - docs/install.md
      - docs/cluster.md
  - Run applications:
      - docs/deploying.md
      - docs/services.md
      - docs/scheduling.md
      - docs/networks.md
      - docs/https.md
      - docs/ci.md
  - Protect the data:
      - docs/data.md
      - docs/backups.md
  - Operate:
      - docs/machines.md
      - docs/access.md
      - docs/dashboard.md
      - docs/monitoring.md
      - docs/troubleshooting.md
  - Reference:
      - docs/configuration.md
      - docs/cli-reference.md
      - docs/api.md
      - docs/api-reference.md
      - docs/docker.md
      - docs/security.md
      - docs/benchmarks.md
      - CHANGELOG.md
      - SECURITY.md
  - Contributing:
      - CONTRIBUTING.md
      - docs/architecture.md
      - docs/decisions/README.md
      - docs/testing.md
      - docs/workarounds.md
      - docs/releasing.md
