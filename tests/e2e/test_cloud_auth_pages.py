"""The examples of the cloud auth methods' pages, against the stand-ins for the clouds."""

import pathlib

from aws import Aws
from aws_clients import HOME, Accounts, Signer
from azure_estate import Estate
from cloud import CloudCase, Response
from gcp_instances import Instances
from gcp_stand_in import PROJECT, Google
from manual import run_example


class Pages(CloudCase):
    def setUp(self):
        self.home = pathlib.Path(self.fresh())

    def test_aws(self):
        moto = Aws(self.folder, MOTO_EC2_LOAD_DEFAULT_AMIS="false")
        self.addCleanup(moto.process.stop)
        aws = Accounts(moto, self.internet)
        server = self.start_dev(AWS_ACCESS_KEY_ID=aws.admin.access_key, AWS_SECRET_ACCESS_KEY=aws.admin.secret_key)

        def follow(heading, **more):
            return run_example(server, "auth/aws.md", heading, self.home, **more)

        follow("Set-up", replace={":role/web": ":role/team/web"})
        web = aws.assume(HOME, "team/web", "session")
        keys = {"AWS_ACCESS_KEY_ID": web.access_key, "AWS_SECRET_ACCESS_KEY": web.secret_key}
        follow("Example", env=keys | {"AWS_SESSION_TOKEN": web.token})
        follow("Other accounts")

        signer, instance = Signer(self.folder, "rsa", 2048), aws.launch()
        (self.home / "my-region.pem").write_text(signer.certificate)
        (self.home / "nonce").write_text("a nonce")
        follow("Signatures and certificates")
        answers = {"token": "session", "rsa2048": signer.pkcs7(instance.document())}
        metadata = self.internet.listen(lambda request: Response(200, answers[request.path.rpartition("/")[2]]))
        image = aws.ec2.describe_instances(InstanceIds=[instance.id])["Reservations"][0]["Instances"][0]["ImageId"]
        replace = {"http://169.254.169.254": metadata, "ami-0123456789abcdef0": image, "/var/lib/batch/": ""}
        follow("EC2 logins", replace=replace)
        follow("Role tags", replace={"i-0123456789abcdef0": instance.id})
        self.assertEqual(len(server.list("auth/aws/roletag-denylist").data()["keys"]), 1)

    def test_azure(self):
        estate, server = Estate(self.internet), self.start_dev()
        (self.home / "client-secret").write_text(estate.root.secret)
        env = {
            "TENANT": estate.azure.tenant,
            "CLIENT": estate.root.client_id,
            "SUBSCRIPTION": estate.azure.subscription,
            "TOKEN": estate.compute.token(estate.web),
            "AZURE_POD_IDENTITY_AUTHORITY_HOST": self.internet.listen(estate.compute.metadata_of(estate.web)),
        }
        run_example(server, "auth/azure.md", "Set-up", self.home, env=env)
        # The stand-in's metadata service has no default identity for each VM.
        login = "-method=azure role=web"
        replace = {"web-1": "web", login: f"{login} client_id={estate.web.identity.client_id}"}
        run_example(server, "auth/azure.md", "Example", self.home, env=env, replace=replace)

    def test_gcp(self):
        google = Google()
        instances = Instances(google)
        root, web, deploy = (google.add_account(name) for name in ("root", "web", "deploy"))
        google.instance_account = web
        google.instance_claims = instances.claims(instances.add("web-1", web, labels={"tier": "web"}))
        self.internet.serve("*.googleapis.com", google)
        metadata = self.internet.listen(google.metadata)
        env = self.internet.env | {"GCE_METADATA_HOST": metadata.removeprefix("http://")}
        (self.home / "key.json").write_text(google.add_key(root))
        (self.home / "deploy.json").write_text(google.add_key(deploy))
        server, project = self.start_dev(), {"my-project": PROJECT}
        run_example(server, "auth/gcp.md", "Set-up", self.home, replace=project)
        replace = project | {"http://metadata": metadata}
        run_example(server, "auth/gcp.md", "Example", self.home, env=env, replace=replace)
        run_example(server, "auth/gcp.md", "Workload identity federation", self.home, replace=project)
        self.assertIn("workloadIdentityPools", server.read("auth/gcp/config").data()["identity_token_audience"])
