"""Runs the manual's examples for the database secrets engine against real databases."""

import json
import pathlib
import re
import tempfile

from databases import Mariadb, Mongodb, Mysql, Postgres, Redis
from harness import DevCase
from manual import run_example

HOST = "db.example.com"


class WorkedExample(DevCase):
    def test_postgresql_has_dynamic_and_static_users(self):
        postgres, folder = Postgres(self.folder), pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.addCleanup(postgres.stop)
        (folder / "ca.pem").write_text(postgres.authority)
        postgres.add_administrator("postgres")
        postgres.ask("CREATE DATABASE app")
        env = {"PGPORT": str(postgres.port), "PGPASSWORD": "first"}

        def run(heading, replace):
            return run_example(self.server, "secrets/databases.md", heading, folder, replace=replace, env=env)

        run("Set-up", {HOST: "localhost", "5432": str(postgres.port)})
        self.assertFalse(postgres.lets_in("strongroom", "initial-password"))

        output = run("Dynamic roles", {HOST: "localhost"})
        user = json.loads((folder / "creds.json").read_text())["data"]["username"]
        self.assertRegex(user, "^v-(root|token)-readonly-")
        self.assertIn(user, output)
        self.assertEqual(postgres.ask(f"SELECT pg_has_role('{user}', 'readers', 'USAGE')"), ["t"])

        self.assertRegex(run("Renew and revoke credentials", {}), r"lease_duration +1h")
        self.assertEqual(postgres.users(), [])

        self.assertRegex(run("Static roles", {HOST: "localhost"}), r"current_user\s+-+\s+billing")


class Plugins(DevCase):
    def check(self, kind, heading, port):
        """Runs a database's example, and logs in with the credentials that it prints."""
        database, folder = kind(self.folder), pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.addCleanup(database.stop)
        (folder / "ca.pem").write_text(database.authority)
        database.add_administrator("strongroom")
        page = "secrets/database-plugins.md"
        run_example(self.server, page, "Set-up", folder)
        self.addCleanup(self.server.delete, "sys/mounts/database")
        replace = {HOST: "localhost", port: str(database.port), "initial-password": "first"}
        shown = dict(
            re.findall(r"(?m)^(\w+) +(\S+)$", run_example(self.server, page, heading, folder, replace=replace))
        )
        self.assertTrue(database.lets_in(shown["username"], shown["password"]))

    def test_plugin_for_mariadb(self):
        self.check(Mariadb, "MySQL and MariaDB", "3306")

    def test_plugin_for_mysql(self):
        self.check(Mysql, "MySQL and MariaDB", "3306")

    def test_plugin_for_mongodb(self):
        self.check(Mongodb, "MongoDB", "27017")

    def test_plugin_for_redis(self):
        self.check(Redis, "Redis and Valkey", "6379")
