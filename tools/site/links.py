"""A Sphinx extension for links to folders, which a repository can show and a site cannot.

Such a link leads to the folder's README, or else becomes its text. MyST resolves and checks all other links.
"""

from __future__ import annotations

import posixpath

from docutils import nodes
from sphinx import addnodes
from sphinx.application import Sphinx


def setup(app: Sphinx) -> None:
    app.connect("doctree-read", _resolve_folders)


def _resolve_folders(app: Sphinx, page: nodes.document) -> None:
    for link in list(page.findall(addnodes.pending_xref)):
        folder = app.env.relfn2path(link["reftarget"])[0]
        if link["refdomain"] == "doc" or not (app.srcdir / folder).is_dir():
            continue
        readme = posixpath.normpath(f"{folder}/README")
        if readme in app.env.found_docs:
            link.attributes.update(refdomain="doc", reftarget=readme, reftargetid=None)
        else:
            link.replace_self(list(link.children))
