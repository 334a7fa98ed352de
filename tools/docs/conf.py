"""Sphinx settings. The site loads nothing from other hosts, and its search also works from file:// URLs."""

from pygments.lexers.special import TextLexer
from sphinx.application import Sphinx

project = "admit"
extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx_copybutton", "sphinx_design"]
myst_heading_anchors = 4
smartquotes = False  # it would turn --flag into a dash
highlight_language = "text"

default_role = "code"
autodoc_default_options = {"show-inheritance": True}
autodoc_member_order = "bysource"
toc_object_entries_show_parents = "hide"

html_theme = "furo"
html_title = "admit"
html_static_path = ["static"]
html_css_files = ["site.css"]
html_show_search_summary = False  # it fetches each page, which fails from file:// URLs
html_show_copyright = False
html_show_sourcelink = False
html_copy_source = False
copybutton_exclude = ".linenos, .gp, .go"  # prompts and output


def setup(app: Sphinx) -> None:
    for language in ("csv", "haproxy"):  # Pygments has no lexer for these
        app.add_lexer(language, TextLexer)
