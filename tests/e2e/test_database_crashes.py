"""A leader is killed at each step of a user's coming and going. The steps are what it and the
database say to each other."""

import concurrent.futures
import http.client
import itertools
import signal
import tempfile

from cluster import Cluster
from database_proxy import Proxy, mongodb_statement, mysql_statement, postgres_statement, redis_statement
from databases import Mariadb, Mongodb, Postgres, Redis
from harness import Case, wait_for


def kill_before(_, leader, stop):
    """What is held was never said."""
    leader.process.kill()
    stop.cut()


def kill_after(_, leader, stop):
    """What is held was said last, and arrives."""
    leader.process.kill()
    stop.go_on()


def kill_alone(cluster, leader, stop):
    """The leader hears what is held, and writes to its own log what it cannot commit."""
    followers = cluster.standbys()
    for follower in followers:
        follower.process.signal(signal.SIGSTOP)
    before = last_write(leader)
    stop.go_on()
    wait_for("the leader to write to its log", lambda: last_write(leader) > before)
    leader.process.kill()
    for follower in followers:
        follower.process.signal(signal.SIGCONT)


def last_write(node):
    """When a node last wrote to its log."""
    return max(file.stat().st_mtime_ns for file in (node.folder / "data" / "log").iterdir())


class Crashes(Case):
    """A cluster that talks to databases through proxies."""

    def setUp(self):
        self.cluster = Cluster(tempfile.mkdtemp(dir=self.folder))
        self.addCleanup(self.cluster.stop)
        self.cluster.start()

    def start(self, kind, statement, creation):
        """Mounts a database. The steps that follow are of this one."""
        self.mount = kind.__name__.lower()
        self.database = kind(self.folder)
        self.addCleanup(self.database.stop)
        self.proxy = Proxy(getattr(self.database, "plain_port", self.database.port), statement)
        self.addCleanup(self.proxy.close)
        connection = self.database.unprotected(self.proxy.port)
        active = self.cluster.active()
        self.expect(active.write(f"sys/mounts/{self.mount}", {"type": "database"}), 204)
        self.expect(active.write(f"{self.mount}/config/db", connection), 204)
        role = {"db_name": "db", "creation_statements": creation, "default_ttl": "1h"}
        self.expect(active.write(f"{self.mount}/roles/app", role), 204)

    def kill_at(self, place, statements, kill, ask):
        """What `ask` returns, which asks the leader for something, and goes on when that is dead."""
        leader = self.cluster.active()
        if place == "connection":
            # Else it takes one that it has.
            self.proxy.hang_up()
        stop = self.proxy.stop_at(place, statements)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            asked = pool.submit(ask, leader)
            try:
                stop.wait()
                kill(self.cluster, leader, stop)
            finally:
                # Else the one who asks is waited for without end.
                stop.cut()
            answer = asked.result()
        self.restart(leader)
        return answer

    def restart(self, node):
        node.start()
        node.unseal()
        node.ready()

    def ask_for_user(self, leader):
        """As a program does: one node after the other, until it is given a user."""
        others = [node for node in self.cluster.nodes if node is not leader]
        turns = itertools.cycle([leader, *others])

        def look():
            try:
                answer = next(turns).read(f"{self.mount}/creds/app")
            except (OSError, http.client.HTTPException):
                return None
            return answer.json() if answer.status == 200 else None

        return wait_for("a user", look)

    def leases(self, mount):
        listed = self.cluster.active().list(f"sys/leases/lookup/{mount}/creds/app")
        return listed.data()["keys"] if listed.status == 200 else []


class Creations(Crashes):
    """Users that were handed out work, and no others stay."""

    def test_a_leader_killed_at_any_step_of_a_creation_leaves_no_user_of_any_database_without_a_lease(self):
        # For a minute, whoever was killed may still be at work, as far as the others know: one for all.
        made = [self.of_postgres(), self.of_mariadb(), self.of_mongodb(), self.of_redis()]
        for mount, database, known in made:
            with self.subTest(mount):
                self.look(mount, database, known)

    def create_at_each_step(self, steps):
        """The mount, its database, and the users that were handed out."""
        known = set()

        def use(made):
            name = made["data"]["username"]
            self.assertTrue(self.database.lets_in(name, made["data"]["password"]), name)
            known.add(name)

        for step, place, statements, kill in steps:
            with self.subTest(step, mount=self.mount):
                use(self.kill_at(place, statements, kill, self.ask_for_user))
        with self.subTest("as soon as the client has its answer", mount=self.mount):
            leader = self.cluster.active()
            made = self.ask_for_user(leader)
            leader.process.kill()
            use(made)
            self.restart(leader)
        return self.mount, self.database, known

    def look(self, mount, database, known):
        has_no_others = lambda: len(database.users()) == len(self.leases(mount))
        wait_for("users without a lease to be gone", has_no_others, 150, every=1)
        self.assertEqual(known - set(database.users()), set())
        self.expect(self.cluster.active().write(f"sys/leases/revoke-prefix/{mount}/creds/app"), 204)
        wait_for("all users to be gone", lambda: not database.users())

    def of_postgres(self):
        self.start(Postgres, postgres_statement, [
            "CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'",
            'GRANT SELECT ON ALL TABLES IN SCHEMA public TO "{{name}}"',
        ])
        commit = r"CREATE ROLE.*\nCOMMIT\Z"
        return self.create_at_each_step([
            ("before it connects", "connection", "", kill_before),
            ("before the first statement", "question", r"CREATE ROLE[^\n]*\Z", kill_before),
            ("after the first statement", "question", r"GRANT SELECT[^\n]*\Z", kill_before),
            ("before COMMIT", "question", commit, kill_before),
            ("while COMMIT is on its way", "question", commit, kill_after),
            ("before it hears of COMMIT", "answer", commit, kill_before),
            ("before the lease is committed", "answer", commit, kill_alone),
        ])

    def of_mariadb(self):
        self.start(Mariadb, mysql_statement, Mariadb.creation)
        return self.create_at_each_step([
            ("before it connects", "connection", "", kill_before),
            ("before it hears of the user", "answer", r"CREATE USER[^\n]*\Z", kill_before),
            ("before the lease is committed", "answer", r"CREATE USER.*GRANT SELECT[^\n]*\Z", kill_alone),
        ])

    def of_redis(self):
        self.start(Redis, redis_statement, Redis.creation)
        return self.create_at_each_step([
            ("before it connects", "connection", "", kill_before),
            ("before the user is made", "question", r"ACL SETUSER V_[^\n]*\Z", kill_before),
            ("before it hears of the user", "answer", r"ACL SETUSER V_[^\n]*\Z", kill_before),
            ("before the lease is committed", "answer", r"ACL SETUSER V_[^\n]*\nACL SAVE\Z", kill_alone),
        ])

    def of_mongodb(self):
        self.start(Mongodb, mongodb_statement, Mongodb.creation)
        return self.create_at_each_step([
            ("before it connects", "connection", "", kill_before),
            ("before the user is made", "question", r"createUser v-[^\n]*\Z", kill_before),
            ("before it hears of the user", "answer", r"createUser v-[^\n]*\Z", kill_before),
            ("before the lease is committed", "answer", r"createUser v-[^\n]*\Z", kill_alone),
        ])


class Revocations(Crashes):
    """Asked for once, they come to their end, whoever leads."""

    def test_a_leader_killed_at_any_step_of_a_revocation_leaves_neither_user_nor_lease(self):
        self.start(Postgres, postgres_statement, Postgres.creation)
        commit = r'DROP ROLE IF EXISTS "{name}"\nCOMMIT\Z'
        for step, place, statements, kill in [
            ("before it connects", "connection", "", kill_before),
            ("before the first statement", "question", r"rolname = '{name}'\Z", kill_before),
            ("after the first change", "answer", r'"{name}" NOLOGIN\nCOMMIT\Z', kill_before),
            ("before the last COMMIT", "question", commit, kill_before),
            ("while the last COMMIT is on its way", "question", commit, kill_after),
            ("before it hears of the last COMMIT", "answer", commit, kill_before),
            ("before the lease's end is committed", "answer", commit, kill_alone),
        ]:
            with self.subTest(step):
                made = self.ask_for_user(self.cluster.active())
                revoke = lambda leader, made=made: revoke_once(leader, made["lease_id"])
                self.kill_at(place, statements.format(name=made["data"]["username"]), kill, revoke)
        with self.subTest("as soon as the client has its answer"):
            leader = self.cluster.active()
            made = self.ask_for_user(leader)
            self.assertTrue(revoke_once(leader, made["lease_id"]))
            leader.process.kill()
            self.assertNotIn(made["data"]["username"], self.database.users())
            self.restart(leader)
        wait_for("users and leases to be gone", lambda: not self.database.users() and not self.leases(self.mount))


def revoke_once(node, lease):
    """Whether the node says that it is done."""
    try:
        return node.write("sys/leases/revoke", {"lease_id": lease}).status == 204
    except (OSError, http.client.HTTPException):
        return False
