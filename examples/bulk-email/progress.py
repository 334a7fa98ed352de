import admit

with admit.Client() as client:
    june = client.group("email", "acme", "june")
    print(f"{june.queued} queued, {june.running} running, {june.dead} dead")
    for job in client.list_jobs("email", tenant="acme", group="june", state="DEAD"):
        print(job.key, "failed")  # remove a rejected address from your mailing list
