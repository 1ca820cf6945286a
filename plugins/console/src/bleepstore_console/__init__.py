"""The console: pages for people who look after buckets in a browser.

The pages are rendered on the server. Each screen is a module with ``routes``, and a template in the folder of
the same name. The modules in ``static/`` add what HTML cannot do. The console has no permissions of its own:
every call to the server is signed with the keys of the person who signed in.
"""
