"""Sphinx's configuration for the API reference: see client/reference."""
project = "orlop"
extensions = ["sphinx.ext.autodoc"]
autodoc_mock_imports = ["pytest"]
default_role = "code"
autoclass_content = "both"
autodoc_member_order = "bysource"
autodoc_inherit_docstrings = False
autodoc_type_aliases = {name: name for name in ("Endpoints", "Lease", "Operation", "Order", "Pairs", "Path", "Relation", "Target", "Text")}
html_show_copyright = False
html_theme_options = {"page_width": "1200px", "nosidebar": True}
