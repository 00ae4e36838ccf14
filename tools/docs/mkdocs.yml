# The manual as a site: `make docs`. hooks.py adds the pages of the top folder, and takes the navigation from docs/README.md.
site_name: Hearsay
docs_dir: ../../docs
site_dir: ../../build/docs
strict: true
# Without a web server, a link to a folder shows a list of its files.
use_directory_urls: false
hooks: [hooks.py]
# MkDocs' own search needs a web server. theme/search.js also works from file://.
plugins: []
theme:
  name: null
  custom_dir: theme
  static_templates: [search.html]
extra:
  version: !ENV [VERSION, ""]
